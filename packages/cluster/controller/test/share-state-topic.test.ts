import { ErrorCode, SHARE_STATE_TOPIC } from '@millrace/base'
import { CreateTopicsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { levelOfFeature } from '@millrace/metadata'
import { Cluster } from './cluster.ts'

test.each([
  [levelOfFeature('shareGroups') - 1, { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: /upgrade 1,/ }],
  [levelOfFeature('shareGroups'), { errorCode: ErrorCode.NONE, errorMessage: /^$/ }],
])('the state topic of share groups needs all nodes upgraded (protocol %d)', (version, expected) => {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join({ version })
  broker.heartbeat()
  const layout = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const topics = ['other', SHARE_STATE_TOPIC].map((name) => ({ name, ...layout }))
  const { response } = broker.forward(CreateTopicsApi, 7, { topics, timeoutMs: 1000, validateOnly: false })
  expect(response?.topics.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, expected.errorCode])
  expect(response?.topics[1]?.errorMessage ?? '').toMatch(expected.errorMessage)
})
