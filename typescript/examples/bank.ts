/** Stands in for a payment provider, which pays once for each idempotency key. */
export const bank = {
  async transfer(order: string, euros: number, idempotencyKey: string): Promise<void> {
    console.log(`the bank pays ${euros} EUR for ${order}, once for ${idempotencyKey}`);
  },
};
