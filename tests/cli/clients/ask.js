// ask.js METHOD URL AUTHORIZATION BODY: prints status and content type, then the answer as it comes.
const [method, url, authorization, body] = process.argv.slice(2);
const request = require("http").request(url, { method, headers: { authorization } }, (answer) => {
  console.log(answer.statusCode, answer.headers["content-type"]);
  answer.pipe(process.stdout);
});
if (body) request.write(body); // without a length: in chunks
request.end();
