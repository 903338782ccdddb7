import { FetchApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'
import { take, text, TOPIC } from './reading.ts'

const QUOTA_BYTES = 100_000

test('fetches shrink until a quota admits one, and then have their full size again', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const admitted: number[] = []
  cluster.script(
    FetchApi,
    ({ request: { maxBytes } }) => {
      if (admitted.length === 0 && maxBytes > QUOTA_BYTES) {
        cluster.time.skip(2_500)
        return { throttleTimeMs: 1, errorCode: 0, sessionId: 0, responses: [], nodeEndpoints: [] }
      }
      if (admitted.push(maxBytes) <= 2) cluster.write(TOPIC, 0, `${admitted.length}`)
      return 'pass'
    },
    Number.POSITIVE_INFINITY,
  )
  const records = await take(cluster.client().consumer({ assign: [{ topic: TOPIC }] }), 2)
  expect(records.map(text)).toEqual(['1', '2'])
  expect(admitted[1]).toBeGreaterThan(10 * QUOTA_BYTES)
})
