import { connect } from 'node:net'
import type { TestCluster } from '@millrace/testing'
import kafkajs from 'kafkajs'
import * as facade from '../../src/index.ts'

export type Library = typeof kafkajs

export const LIBRARIES = { kafkajs, facade: facade as unknown as Library } as const
export type LibraryName = keyof typeof LIBRARIES

/** Group timings with which sessions survive a busy machine, yet members notice a rebalance or `stop` quickly. */
export const GROUP_TIMES = {
  sessionTimeout: 300_000,
  rebalanceTimeout: 300_000,
  heartbeatInterval: 100,
  maxWaitTimeInMs: 20,
}

/**
 * A socket factory that suppresses `end` and `error` events once KafkaJS has closed the socket. KafkaJS reacts to such
 * a late event by closing the socket that it opened next, which makes reconnects fail at random.
 */
const connectWithoutLateEvents: kafkajs.ISocketFactory = ({ host, port, onConnect }) => {
  const socket = connect({ host, port }, onConnect)
  const end = socket.end.bind(socket)
  socket.end = () =>
    end()
      .removeAllListeners('end')
      .removeAllListeners('error')
      .on('error', () => {})
  return socket
}

/** Creates a client with timeouts and retries that are generous enough for a busy machine. */
export function createKafka(
  { Kafka, logLevel }: Library,
  cluster: TestCluster,
  config: Partial<kafkajs.KafkaConfig> = {},
): kafkajs.Kafka {
  // Hide late socket events only with a single broker. In the multi-broker tests, brokers fail, and KafkaJS needs every
  // socket event.
  const hidesLateEvents = Kafka === kafkajs.Kafka && config.ssl === undefined && cluster.bootstrap.length === 1
  return new Kafka({
    brokers: cluster.bootstrap,
    logLevel: logLevel.NOTHING,
    connectionTimeout: 60_000,
    authenticationTimeout: 60_000,
    requestTimeout: 120_000,
    retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 1_000 },
    ...(hidesLateEvents ? { socketFactory: connectWithoutLateEvents } : {}),
    ...config,
  })
}

/**
 * Whether all transaction markers have been written. A commit or abort returns before its markers are written. Markers
 * occupy offsets, so tests must wait for them to get predictable offsets.
 */
export async function areMarkersWritten(cluster: TestCluster): Promise<boolean> {
  const transactions = await cluster.client.admin.transactions.list()
  return !transactions.some(({ state }) => state.startsWith('Prepare'))
}
