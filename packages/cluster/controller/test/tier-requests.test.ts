import { expect, test } from 'vitest'
import { levelOfFeature } from '@millrace/metadata'
import { Cluster } from './cluster.ts'

test('tiered storage waits for the last upgrade, and then keeps older brokers out', () => {
  const { cluster } = Cluster.led([])
  cluster.quorum.outdated = [101]
  const broker = cluster.broker(1).join({ version: levelOfFeature('tieredStorage'), tierLocation: 's3://a' })
  broker.heartbeat()
  expect(cluster.controller.image.tierOwner).toBeNull()
  cluster.quorum.outdated = []
  broker.heartbeat()
  expect(cluster.controller.image.tierLocation).toBe('s3://a')
  const old = cluster.broker(2)
  old.open({ version: levelOfFeature('tieredStorage') - 1 })
  old.register({ version: levelOfFeature('tieredStorage') - 1 })
  cluster.time.pass(20)
  expect(old.last('registrationRefused')?.message).toContain('level 5, and the node supports only level 4: upgrade it')
})
