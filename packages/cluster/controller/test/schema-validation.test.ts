import { ErrorCode, METADATA_LEVEL_FEATURE } from '@millrace/base'
import { levelOfFeature } from '@millrace/metadata'
import { AlterConfigsApi, CreateTopicsApi, IncrementalAlterConfigsApi, UpdateFeaturesApi } from '@millrace/protocol'
import { PROTOCOL_VERSION } from '@millrace/rpc'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

test.each([
  [levelOfFeature('schemaValidation') - 1, ErrorCode.UNSUPPORTED_VERSION],
  [levelOfFeature('schemaValidation'), ErrorCode.NONE],
])('validation can be enabled only if no node can be rolled back (level %d)', (maxVersionLevel, errorCode) => {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join({ version: PROTOCOL_VERSION })
  broker.heartbeat()
  const featureUpdates = [{ feature: METADATA_LEVEL_FEATURE, maxVersionLevel, allowDowngrade: false, upgradeType: 1 }]
  const update = broker.forward(UpdateFeaturesApi, 2, { timeoutMs: 1000, featureUpdates, validateOnly: false })
  expect(update.response?.errorMessage).toBeNull()
  const configs = (value: string) => [{ name: 'confluent.key.schema.validation', value, configOperation: 0 }]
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
