import { ErrorCode } from '@millrace/base'
import { json, KafkaError, SendAllError, TimeoutError } from '@millrace/client'
import { streams } from '@millrace/streams'
import { afterEach, expect, it, vi } from 'vitest'
import { ExactlyOnce } from '../../../src/run/commit/outputs.ts'
import { WrittenTopics } from '../../../src/run/commit/written-topics.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const LONG_WAIT = { timeoutMs: 60_000 }
const timeout = new TimeoutError('not acknowledged in time')
const refusal = (code: ErrorCode): Error => new KafkaError(code, 'topic out partition 0')
const aborted = refusal(ErrorCode.TRANSACTION_ABORTABLE)

afterEach(() => void vi.restoreAllMocks())

/**
 * Runs a worker whose first commits fail with `errors`, until it has written two records. Returns the maximum batch
 * size of each producer that the worker created.
 */
async function batchSizesAfter(errors: readonly Error[]): Promise<unknown[]> {
  await using cluster = await startCluster({ topics: { in: { records: [{ value: '1' }] }, out: {} } })
  const { client } = cluster
  const producers = vi.spyOn(Object.getPrototypeOf(client) as typeof client, 'producer')
  const commit = vi.spyOn(ExactlyOnce.prototype, 'commit')
  for (const error of errors) commit.mockRejectedValueOnce(error)
  const app = streams('copy')
  app.stream('in', { value: json() }).to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const written = (count: number): Promise<unknown> =>
    Promise.race([worker.finished, cluster.records('out', { count, ...LONG_WAIT })])
  await written(1)
  await cluster.send('in', [{ value: '2' }])
  expect(await written(2)).toHaveLength(2)
  return producers.mock.calls.flatMap(([options]) => options?.maxBatchBytes ?? [])
}

it('keeps its batch size after a timeout and its follow-on errors', async () => {
  const others = [aborted, refusal(ErrorCode.INVALID_PRODUCER_EPOCH), refusal(ErrorCode.INVALID_TXN_STATE)]
  const sizes = await batchSizesAfter(others.map((other) => new SendAllError([timeout, other])))
  expect(new Set(sizes)).toEqual(new Set([900_000]))
})

it('stops if any error of a commit is permanent', async () => {
  const error = new SendAllError([timeout, aborted, refusal(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)])
  await expect(batchSizesAfter([error])).rejects.toBe(error)
})

it('stops with the authorization error even if it is not the first error of a commit', async () => {
  const denial = refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await expect(batchSizesAfter([new SendAllError([timeout, aborted, denial])])).rejects.toBe(denial)
})

it('returns to large batches some time after a transaction that was aborted', async () => {
  // oxlint-disable-next-line typescript/unbound-method -- It is called with its object.
  const { learnFrom } = WrittenTopics.prototype
  vi.spyOn(WrittenTopics.prototype, 'learnFrom').mockImplementationOnce(function (this: WrittenTopics, error) {
    // Pretend that the abort happened long ago.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(-Infinity)
    const learning = learnFrom.call(this, error)
    clock.mockRestore()
    return learning
  })
  const sizes = await batchSizesAfter([Object.assign(new SendAllError([aborted]), { retriable: true })])
  expect(sizes).toContain(225_000)
  expect(sizes.at(-1)).toBe(900_000)
})

it('skips a value of a global table that cannot be stored', async () => {
  const deep = '['.repeat(100_000) + ']'.repeat(100_000)
  const records = [
    { key: 'deep', value: deep },
    { key: 'flat', value: '1' },
  ]
  await using cluster = await startCluster({ topics: { in: {}, rates: { records } } })
  const app = streams('rates')
  app.globalTable('rates', { value: json() })
  app.stream('in').to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
  expect(await worker.store('rates').get('flat')).toBe(1)
})
