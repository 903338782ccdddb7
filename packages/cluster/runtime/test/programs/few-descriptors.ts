// An echo server, started with a low limit of file descriptors. Prints its port, and ends at any uncaught error.
import { writeSync } from 'node:fs'
import type { ByteHandler, ByteStream } from '@millrace/base'
import { TcpStreams } from '../../src/streams/tcp-streams.ts'

const accept = (stream: ByteStream): ByteHandler => ({
  opened: () => {},
  data: (chunk) => void stream.write([new Uint8Array(chunk)]),
  drained: () => {},
  closed: () => {},
})
new TcpStreams().listen({ host: '127.0.0.1', port: 0 }, accept, (error, listener) => {
  if (error !== null) throw error
  writeSync(1, `${listener.address.port}\n`)
})
