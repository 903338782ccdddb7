import { ErrorCode } from '@millrace/base'
import { levelOfFeature } from '@millrace/metadata'
import { AlterConfigsApi, CreateTopicsApi, IncrementalAlterConfigsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

test.each([
  [levelOfFeature('deleteProtection') - 1, ErrorCode.UNSUPPORTED_VERSION],
  [levelOfFeature('deleteProtection'), ErrorCode.NONE],
])('a topic can be protected only if no node would ignore that (level %d)', (version, errorCode) => {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join({ version })
  broker.heartbeat()
  const configs = (value: string) => [{ name: 'delete.protection', value, configOperation: 0 }]
  const layout = { numPartitions: 1, replicationFactor: 1, assignments: [] }
  const topics = [
    { name: 'open', ...layout, configs: configs('false') },
    { name: 'safe', ...layout, configs: configs('true') },
  ]
  const { response } = broker.forward(CreateTopicsApi, 7, { topics, timeoutMs: 1000, validateOnly: false })
  expect(response?.topics).toMatchObject([{ errorCode: ErrorCode.NONE }, { errorCode }])
  const change = {
    resources: [{ resourceType: 2, resourceName: 'open', configs: configs('TRUE') }],
    validateOnly: false,
  }
  expect(broker.forward(IncrementalAlterConfigsApi, 1, change).response?.responses).toMatchObject([{ errorCode }])
  expect(broker.forward(AlterConfigsApi, 1, change).response?.responses).toMatchObject([{ errorCode }])
})
