// Receives messages while it survives an uncaught exception after each one, and prints how many of them are intact.
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { encodeMessage, MessageReader } from '../../src/peers/grpc-messages.ts'
import { readHttp2Into, readInto } from '../../src/streams/socket-reads.ts'

const sent = Array.from({ length: 10 }, (_, at) => Buffer.alloc(100_000, at + 1))
const received: Uint8Array[] = []
const reader = new MessageReader({
  message(bytes) {
    received.push(bytes)
    process.nextTick(() => {
      throw new Error('an unrelated failure')
    })
  },
  invalid: report,
})

function report(): void {
  process.stdout.write(`${received.filter((bytes, at) => sent[at]?.equals(bytes) === true).length} intact`)
  process.exit()
}

const isHttp2 = process.argv[2] === 'http2'
const server: net.Server = isHttp2
  ? http2.createServer().on('stream', (stream) => readHttp2Into(stream.on('end', report), reader))
  : net.createServer((socket) => readInto(socket.on('end', report), reader))
await once(server.listen(0, '127.0.0.1'), 'listening')
const { port } = server.address() as net.AddressInfo
const bytes = Buffer.concat(sent.map((message) => encodeMessage([message])))
if (isHttp2) http2.connect(`http://127.0.0.1:${port}`).request({ ':method': 'POST' }).end(bytes)
else net.connect(port, '127.0.0.1').end(bytes)
process.on('uncaughtException', () => undefined)
