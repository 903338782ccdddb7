import { describe, expect, test } from 'vitest'
import { SeededRandom } from '@millrace/runtime'
import { objectStoreContract } from '@millrace/runtime/contract'
import { type BucketFault, FAULTLESS_BUCKET, createSchedule, SimBucket } from '../../src/index.ts'

const S = 1_000_000

function bench() {
  const random = new SeededRandom('bucket')
  const schedule = createSchedule(random.fork('schedule'))
  const bucket = new SimBucket({ schedule, random, pageEntries: 2 })
  const incarnation = schedule.newIncarnation('node')
  const run = (untilUs = Infinity): void => {
    while (schedule.step(untilUs));
  }
  const until = async (condition: () => boolean, what: string): Promise<void> => {
    while (!condition()) if (!schedule.step(Infinity)) throw new Error(`${what} does not come`)
  }
  bucket.faults = { ...FAULTLESS_BUCKET, lateMeanUs: 100 * S }
  return { schedule, bucket, incarnation, run, until, store: bucket.store(incarnation), end: async () => {} }
}

describe('The contract of the simulated bucket', () => {
  test.for(objectStoreContract(async () => bench()))('$name', async ({ run }) => {
    await expect(run()).resolves.toBeUndefined()
  })
})

test.for<[BucketFault, string[]]>([
  ['refused', ['EAGAIN, absent']],
  ['lost', ['EAGAIN, written']],
  ['hangs', ['no response, absent', 'no response, written']],
  ['late', ['EAGAIN, written', 'ok, written']],
])('writes with the fault "%s" end as %j', ([fault, expected]) => {
  const { bucket, store, run } = bench()
  const results = new Map(Array.from({ length: 20 }, (_, at) => [`key-${at}`, 'no response']))
  bucket.outage(fault, S)
  for (const key of results.keys()) store.put(key, Buffer.of(1), (error) => results.set(key, error?.code ?? 'ok'))
  run()
  const outcomes = [...results].map(([key, result]) => `${result}, ${bucket.objects.has(key) ? 'written' : 'absent'}`)
  expect(new Set(outcomes)).toEqual(new Set(expected))
})

test('a late write or removal takes effect after it was cancelled and its process has died', () => {
  const { schedule, bucket, incarnation, store, run } = bench()
  bucket.objects.set('old', Buffer.of(1))
  bucket.outage('late', S)
  store.put('new', Buffer.of(2), () => expect.unreachable()).cancel()
  store.remove('old', () => expect.unreachable())
  schedule.end(incarnation)
  run(S)
  expect([...bucket.objects.keys()]).toEqual(['old'])
  run(bucket.settledUs)
  expect([...bucket.objects.keys()]).toEqual(['new'])
})
