import { ask, follow } from "../../../lib/questions";

type Context = { params: Promise<{ id: string }> };

export async function PUT(request: Request, { params }: Context) {
  return ask((await params).id, request);
}

export async function GET(request: Request, { params }: Context) {
  return follow((await params).id, request);
}
