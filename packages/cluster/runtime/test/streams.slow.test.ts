import { MemoryStreams, TcpStreams } from '../src/index.ts'
import { streamsContract, untilReal } from './contract/index.ts'
import type { StreamsEnv } from './contract/index.ts'
import { holdTo } from './contracts.ts'

const at = { host: '127.0.0.1', port: 0 }

async function tcpEnv(): Promise<StreamsEnv> {
  return { acceptor: new TcpStreams(), connector: new TcpStreams(), at, until: untilReal, end: async () => {} }
}

async function memoryEnv(): Promise<StreamsEnv> {
  const streams = new MemoryStreams()
  return { acceptor: streams, connector: streams, at, until: untilReal, end: async () => {} }
}

holdTo('byte streams over TCP', streamsContract(tcpEnv))
holdTo('byte streams in memory', streamsContract(memoryEnv))
