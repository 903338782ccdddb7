import { expect, inject, test } from 'vitest'
import { type QueueRunOptions, type RecordHandler, text } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { numbered } from '../numbered-records.ts'
import { ShareModel } from './share-model.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 12 * inject('depth') }, (_, at) => FIRST + at)
const NEVER = new Promise<never>(() => undefined)

const isDrained = ({ slots }: ShareModel): boolean =>
  slots.every(({ state }) => state !== 'available' && state !== 'acquired')

function start(model: ShareModel, options: QueueRunOptions, handler: RecordHandler<Uint8Array, string>) {
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC], value: text })
  void queue.run(options, handler)
  return queue
}

/** Appends a job that has been delivered before. */
function appendUsed(model: ShareModel, value: string, deliveries: number): void {
  model.logs[0]?.slots.push({ value, state: 'available', deliveries, owner: null, untilMs: 0 })
}

/** Starts a worker that crashes on the job `deadly`, and restarts it after each crash. */
function supervise(model: ShareModel, options: QueueRunOptions, done: Set<unknown>): void {
  let isDead = false
  const queue = start(model, options, async ({ value }) => {
    await model.sleep(model.time.pick(value === 'deadly' ? [0, 50] : [1, 400, 400]))
    if (isDead) return NEVER
    if (value !== 'deadly') return done.add(value)
    isDead = true
    void queue.close({ timeoutMs: 0 }).then(() => supervise(model, options, done))
    return NEVER
  })
}

test.each(SEEDS)('a job that crashes its workers is the only one that is given up (seed %i)', async (seed) => {
  const brokers = 1 + (seed % 3)
  const model = new ShareModel({ seed, brokers, deliveryLimit: 4 + (seed % 4) })
  const { time } = model
  const healthy = numbered(30)
  for (const value of healthy.toSpliced(Math.floor(time.random() * 30), 0, 'deadly'))
    model.append([value], Math.floor(time.random() * brokers))
  const options = { concurrency: time.pick([1, 4, 30]), ...time.pick([{ deadLetter: false as const }, {}]) }
  const done = new Set<unknown>()
  for (let workers = time.pick([1, 2, 5]); workers > 0; workers--) supervise(model, options, done)
  await model.until(() => isDrained(model))
  expect(done).toEqual(new Set(healthy))
  expect(model.slots.filter(({ value, state }) => value !== 'deadly' && state !== 'accepted')).toEqual([])
  expect(model.count('Produce')).toBe('deadLetter' in options ? 0 : 1)
})

test.each([{ deadLetter: false as const }, {}])('the jobs between two that crash are done (%j)', async (options) => {
  const model = new ShareModel()
  model.append(['a', 'deadly', 'b', 'c', 'd', 'deadly', 'e'])
  const done = new Set<unknown>()
  supervise(model, { concurrency: 10, ...options }, done)
  await model.until(() => isDrained(model))
  expect(done).toEqual(new Set('abcde'))
})

test.each([{ deadLetter: false as const }, {}])(
  'jobs that merely fail stay concurrent at each attempt (%j)',
  async (options) => {
    const model = new ShareModel()
    model.append(numbered(10))
    let running = 0
    const max: number[] = []
    start(model, { concurrency: 10, retry: { delayMs: 0 }, ...options }, async (_, { attempt }) => {
      max[attempt - 1] = Math.max(max[attempt - 1] ?? 0, ++running)
      await model.sleep(2_000)
      running--
      throw new Error('no mail server')
    })
    await model.until(() => isDrained(model))
    expect(max).toEqual([10, 10, 10, 10, 10])
  },
)

test.each([
  ['waits behind a handler that hangs', 0, 3],
  ['hangs', 3, 0],
])('a suspect that %s stops its worker for ten minutes at most', async (_, first, second) => {
  const model = new ShareModel({ lockMs: 600_000 })
  appendUsed(model, 'endless', first)
  appendUsed(model, 'short', second)
  start(model, { concurrency: 2 }, ({ value }) => (value === 'endless' ? NEVER : null))
  await model.pass(590_000)
  expect(model.slots[1]?.state).not.toBe('accepted')
  await model.until(() => model.slots[1]?.state === 'accepted', 20_000)
  expect(model.warnings).toMatchObject([{ code: 'MILLRACE_JOB_NOT_ISOLATED' }])
})

test.each(['closes', 'cannot renew locks'])(
  'a last delivery is not lost by waiting in a worker that %s',
  async (why) => {
    const model = new ShareModel({ mayRenew: why === 'closes' })
    appendUsed(model, 'endless', 0)
    appendUsed(model, 'short', 4)
    const queue = start(model, { concurrency: 2 }, ({ value }) => (value === 'endless' ? NEVER : null))
    await model.pass(1_000)
    if (why === 'closes') void queue.close()
    await model.pass(3_000)
    expect(model.slots[1]?.state).toBe('accepted')
  },
)
