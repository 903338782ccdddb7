// An echo server that runs with a low file descriptor limit. It prints its port, and exits on any uncaught error.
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
