import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { encodeResponse, FetchApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { encodeFetchResponse } from '../../src/fetch/fetch-response.ts'
import type { FetchedPartition } from '../../src/fetch/fetch-response.ts'
import { idOf } from '../fake-image.ts'
import { batch } from '../harness.ts'
import type { FetchedPartition as PartitionResponse } from '../harness.ts'

describe('the encoded Fetch response', () => {
  test.each([4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18])(
    'in version %i equals the encoding by the declaration of the message',
    (version) => {
      for (const readCommitted of [false, true]) {
        const records = [batch(['a'.repeat(3000)]), batch(['b'])]
        const bytes = records.reduce((sum, { length }) => sum + length, 0)
        const endings = version >= 12 ? [null, { epoch: 3, endOffset: 2 ** 40 }] : [null, null]
        const preferred = version >= 11 ? 7 : -1
        const whole: FetchedPartition = {
          index: 3,
          error: ErrorCode.NONE,
          highWatermark: 12,
          lastStableOffset: 11,
          logStart: 2,
          diverging: null,
          preferredReplica: preferred,
          parts: records,
          aborted: [{ producerId: 2 ** 40, firstOffset: 5, lastOffset: 9 }],
          bytes,
        }
        const failed: FetchedPartition = {
          index: 4,
          error: ErrorCode.NOT_LEADER_OR_FOLLOWER,
          highWatermark: -1,
          lastStableOffset: -1,
          logStart: -1,
          diverging: endings[1] ?? null,
          preferredReplica: -1,
          parts: [],
          aborted: [],
          bytes: 0,
        }
        const leader = { leaderId: 2, leaderEpoch: 77 }
        const hasLeaderHints = version >= 16
        const endpoints = [
          { nodeId: 2, host: 'größer'.repeat(30), port: 9092, rack: 'r' },
          { nodeId: 3, host: 'h', port: 1, rack: null },
        ]
        const written = encodeFetchResponse({
          version,
          correlationId: -7,
          error: ErrorCode.NONE,
          throttleTimeMs: 123,
          sessionId: 99,
          readCommitted,
          topics: [
            { name: 'größe', id: idOf('x'), partitions: [whole, failed] },
            { name: 'empty', id: ZERO_UUID, partitions: [] },
          ],
          leaders: new Map(hasLeaderHints ? [[failed, leader]] : []),
          endpoints: hasLeaderHints ? endpoints : [],
        })
        const declared = (fetched: FetchedPartition, content: Uint8Array): PartitionResponse => ({
          partitionIndex: fetched.index,
          errorCode: fetched.error,
          highWatermark: fetched.highWatermark,
          lastStableOffset: fetched.lastStableOffset,
          logStartOffset: fetched.logStart,
          divergingEpoch: fetched.diverging ?? { epoch: -1, endOffset: -1 },
          currentLeader: hasLeaderHints && fetched === failed ? leader : { leaderId: -1, leaderEpoch: -1 },
          snapshotId: { endOffset: -1, epoch: -1 },
          abortedTransactions: readCommitted
            ? fetched.aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset }))
            : null,
          preferredReadReplica: fetched.preferredReplica,
          records: content,
        })
        const expected = encodeResponse(FetchApi, version, -7, {
          throttleTimeMs: 123,
          errorCode: ErrorCode.NONE,
          sessionId: version >= 7 ? 99 : 0,
          responses: [
            {
              topic: 'größe',
              topicId: idOf('x'),
              partitions: [declared(whole, Buffer.concat(records)), declared(failed, new Uint8Array(0))],
            },
            { topic: 'empty', topicId: ZERO_UUID, partitions: [] },
          ],
          nodeEndpoints: hasLeaderHints ? endpoints : [],
        })
        expect(Buffer.concat(written)).toEqual(Buffer.concat(expected))
        expect(written.some((part) => part === records[0])).toBe(true)
      }
    },
  )
})
