import { ErrorCode } from '@millrace/base'
import { AlterReplicaLogDirsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { harness } from '../harness.ts'

test.each([1, 2])('version %i groups the results of all directories by topic', (version) => {
  const dirs = [
    {
      path: '/data/a',
      topics: [
        { name: 't', partitions: [0] },
        { name: 'u', partitions: [3] },
      ],
    },
    { path: '/data/c', topics: [{ name: 't', partitions: [1] }] },
  ]
  expect(harness().connect().ask(AlterReplicaLogDirsApi, version, { dirs }).results).toEqual([
    {
      topicName: 't',
      partitions: [
        { partitionIndex: 0, errorCode: ErrorCode.NONE },
        { partitionIndex: 1, errorCode: ErrorCode.LOG_DIR_NOT_FOUND },
      ],
    },
    { topicName: 'u', partitions: [{ partitionIndex: 3, errorCode: ErrorCode.NONE }] },
  ])
})
