import { streams } from '@millrace/streams'
import { arrivalsOf, HOUR, resultsOf, START } from './cases.ts'
import { aggregates, Flows } from './flows.ts'
import { Random } from './random.ts'
import { randomWindow } from './windows.ts'
import { World } from './world.ts'

interface Result {
  readonly start: number
  readonly end: number
  readonly n: number
}

/**
 * With `atLeastOnce`, records can come again after a crash, and count again. But the last result of a window has all of its records. Returns the windows of a random program for
 * which that is not so.
 */
export function incompleteWindows(seed: number): string[] {
  const random = new Random(seed)
  const lateMs = random.pick([0, 20_000])
  const flows = new Flows(streams('model'), random, { lateMs, steps: 0 })
  const { app } = flows
  const { stream, model, text } = flows.flow()
  const isKeyed = random.chance(0.5)
  const keyed = isKeyed ? stream.keyBy(({ u }) => u) : stream
  const window = randomWindow(random, lateMs)
  keyed.window(window.options).aggregate(flows.name(), aggregates, { emit: 'onClose' }).to('out')
  const arrivals = arrivalsOf(random, lateMs)
  const end = arrivals.at(-1)?.at ?? START
  // A window gets records and closes in one commit only if they have waited for the task. So each outage is followed by another crash.
  const disturbances = arrivals
    .filter(() => random.chance(0.2))
    .flatMap(({ at }) => {
      const [back, again] = [at + random.int(1, 4 * HOUR), random.int(10, 1000)]
      const crash = { kind: 'crash', worker: 'all' } as const
      return [
        { ...crash, from: at, to: back },
        { ...crash, from: back + again, to: back + again + 1 },
      ]
    })
  const outcome = new World({
    topology: app.topology(),
    arrivals,
    disturbances,
    from: START,
    to: end + 48 * HOUR,
    idleMs: app.idleMs,
    random,
    mayRepeat: true,
  }).live()
  const last = new Map<string, number>()
  for (const { key, value } of resultsOf(outcome)) {
    const { start, end: until, n } = value as Result
    last.set(`${key} ${start} ${until}`, n)
  }
  const items = model(arrivals).map((item) => (isKeyed ? { ...item, key: item.value.u } : item))
  return window.frames(items).flatMap(({ key, start, end: until, n }) => {
    const found = last.get(`${key} ${start} ${until}`) ?? 0
    return found >= n ? [] : [`${text}.window(${window.text}): ${key} ${start} ${until} has ${found} of ${n} records`]
  })
}
