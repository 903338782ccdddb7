// Receives messages while it survives an uncaught exception after each one, and prints how many of them are intact.
import { once } from 'node:events'
import net from 'node:net'
import { encodeMessage, MessageReader } from '../../src/peers/grpc-messages.ts'
import { readInto } from '../../src/streams/socket-reads.ts'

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

const server = net.createServer((socket) => readInto(socket.on('end', report), reader))
await once(server.listen(0, '127.0.0.1'), 'listening')
const { port } = server.address() as net.AddressInfo
const bytes = Buffer.concat(sent.map((message) => encodeMessage([message])))
net.connect(port, '127.0.0.1').end(bytes)
process.on('uncaughtException', () => undefined)
