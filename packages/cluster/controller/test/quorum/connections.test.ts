import type { PeerHandler, PeerStream, World } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'
import { Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import { expect, test } from 'vitest'
import { Connections } from '../../src/quorum/connections.ts'
import type { QuorumConfig } from '../../src/quorum/types.ts'
import { Cluster, helloOf } from './cluster.ts'
import type { Quorum } from '../../src/index.ts'

const [OWN_ID, OTHER_ID] = ['AAAAAAAAAAAAAAAAAAAAAQ', 'AAAAAAAAAAAAAAAAAAAAAg']

test('a stopped node opens no connection when a controller responds to an earlier query', () => {
  const opened: PeerHandler[] = []
  const stream: PeerStream = { send: () => true, sendParts: () => true, queuedBytes: 0, close: () => undefined }
  const world: World = {
    ...memoryWorld({ name: 'n1' }),
    peers: {
      listen: () => undefined,
      open: (_to, _lane, _hello, handler) => (opened.push(handler), stream),
      probe: () => undefined,
    },
  }
  const address = { host: 'n2', port: 9093 }
  const config = { nodeId: 1, voters: [], bootstrap: [address] } as unknown as QuorumConfig
  const connections = new Connections(world, config, {
    controllers: () => [],
    initialVoters: () => [],
    isLogCurrent: () => false,
    hello: () => helloOf(1, OWN_ID),
    rejectionReason: () => null,
    voterDirectory: () => null,
    up: () => undefined,
    frame: () => undefined,
    down: () => undefined,
    replaced: () => undefined,
  })
  connections.start()
  expect(opened).toHaveLength(1)
  connections.stop()
  opened[0]?.opened(Hello.encode(helloOf(2, OTHER_ID)))
  expect(opened).toHaveLength(1)
})

test('a controller is absent until it connects again', async () => {
  const cluster = new Cluster({ nodes: 3 })
  cluster.start(...cluster.ids)
  await cluster.commit('first')
  const { quorum } = cluster.member(1)
  expect(absentControllers(quorum)).toEqual([])
  cluster.kill(3)
  await cluster.until(() => absentControllers(quorum).length > 0, 'an absent controller')
  expect(absentControllers(quorum)).toEqual([3])
  cluster.start(3)
  await cluster.commit('second')
  await cluster.until(() => absentControllers(quorum).length === 0, 'all controllers')
})

test('a node disconnects older controllers when it finds that they cannot read its log, as after loading a snapshot', async () => {
  const oldestReaders = new Map<number, number>()
  const cluster = new Cluster({ nodes: 3, oldestReader: (node) => oldestReaders.get(node) ?? 0 })
  cluster.start(...cluster.ids)
  await cluster.commit('first')
  const { id, quorum } = await cluster.leads()
  oldestReaders.set(id, PROTOCOL_VERSION + 1)
  await cluster.until(() => absentControllers(quorum).length === 2, 'no connection to the older controllers')
  expect(absentControllers(quorum)).toEqual(cluster.ids.filter((other) => other !== id))
})

function absentControllers({ controllerLevels }: Quorum): readonly number[] {
  return [...controllerLevels.keys()].filter((id) => controllerLevels.get(id) === null)
}
