import { METADATA_LEVEL_FEATURE } from '@millrace/base'
import { decodeBatch, metadataLevel, NEWEST_LEVEL } from '@millrace/metadata'
import { UpdateFeaturesApi } from '@millrace/protocol'
import { PROTOCOL_VERSION } from '@millrace/rpc'
import { expect, test } from 'vitest'
import { Cluster, type FakeBroker } from './cluster.ts'

const UPDATE = { feature: METADATA_LEVEL_FEATURE, maxVersionLevel: NEWEST_LEVEL, allowDowngrade: false, upgradeType: 1 }
const REQUEST = { timeoutMs: 1000, featureUpdates: [UPDATE], validateOnly: false }

function join(cluster: Cluster, id: number, version = PROTOCOL_VERSION): FakeBroker {
  const broker = cluster.broker(id).join({ version })
  broker.heartbeat()
  return broker
}

test('nodes announce the newest level as their protocol version', () => {
  expect(PROTOCOL_VERSION).toBe(NEWEST_LEVEL)
})

test.each([
  { outdated: [], level: NEWEST_LEVEL, names: ['finalizedLevel', 'backupDefault', 'loginSecret', 'controllerTerm'] },
  { outdated: [101], level: 1, names: [] },
])('a new cluster with the outdated controllers $outdated starts at level $level', ({ outdated, level, names }) => {
  const { quorum, time, controller } = new Cluster({ 'finalize.new.cluster': 'true' })
  quorum.outdated = outdated
  quorum.lead()
  time.pass(10)
  // Neither the upgrade of the last node nor a failover finalizes the cluster.
  quorum.outdated = []
  quorum.lead()
  time.pass(10)
  expect(metadataLevel(controller.image)).toBe(level)
  const written = quorum.entries.flatMap(({ payload }) => decodeBatch(payload)).map(({ name }) => name)
  expect(written.filter((name) => !['cluster', 'featureLevel', 'config'].includes(name))).toEqual(names)
})

test.each([true, false])('a refusal names the nodes that are outdated or down (dry run: %s)', (validateOnly) => {
  const { cluster } = Cluster.led()
  const broker = join(cluster, 1)
  join(cluster, 2, 8)
  join(cluster, 3).heartbeat({ wantFence: true })
  cluster.quorum.outdated = [101]
  cluster.quorum.absentControllers = [102]
  const { response } = broker.forward(UpdateFeaturesApi, 2, { ...REQUEST, validateOnly })
  expect(response?.errorMessage).toContain('upgrade node 2, 101; start node 3, 102, or remove')
  expect(metadataLevel(cluster.controller.image)).toBe(1)
})

test('an outdated broker that connected before the finalization cannot register after it', () => {
  const { cluster } = Cluster.led()
  const broker = join(cluster, 1)
  const old = cluster.broker(2)
  old.open({ version: 8 })
  expect(broker.forward(UpdateFeaturesApi, 2, REQUEST).response?.errorMessage).toBeNull()
  old.register({ version: 8 })
  cluster.time.pass(20)
  expect(old.last('registrationRefused')).toMatchObject({
    retriable: false,
    message: expect.stringContaining('upgrade it to Millrace 0.4 or later'),
  })
  expect(cluster.controller.image.brokers.has(2)).toBe(false)
})
