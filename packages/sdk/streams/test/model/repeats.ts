import { json } from '@millrace/client'
import { streams } from '@millrace/streams'
import { arrivalsOf, HOUR, resultsOf, START } from './cases.ts'
import { aggregates, Flows } from './flows.ts'
import { tableOf, type Value } from './items.ts'
import { Random } from './random.ts'
import { randomWindow } from './windows.ts'
import { type Arrival, type Disturbance, Timeline } from './timeline.ts'

const STEPS_PER_TURN = 4

interface Result {
  readonly start: number
  readonly end: number
  readonly n: number
}

/**
 * Runs a random windowed program with `atLeastOnce`, and returns the windows whose last result lacks records. A crash
 * may cause records to be counted twice, but must never lose a record.
 */
export async function incompleteWindows(seed: number): Promise<string[]> {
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
  // Crash again shortly after each outage, while the backlog is being processed. This targets commits in which a window
  // both receives records and closes, which happens only with a backlog.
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
  const outcome = await new Timeline({
    topology: app.topology(),
    arrivals,
    disturbances,
    from: START,
    to: end + 48 * HOUR,
    idleMs: app.idleMs,
    random,
    mayRepeat: true,
  }).play()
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

/**
 * Tests a foreign-key join in which many left rows refer to the same right row, and crashes interrupt the updates of
 * those rows. With `atLeastOnce`, the crashes also leave partial commits. Each row's last result must still be correct,
 * and the updates must be spread over several event loop turns.
 */
export async function foreignKeyFaults(seed: number): Promise<string[]> {
  const random = new Random(seed)
  const app = streams('model')
  const table = (topic: string) => app.table(topic, { value: json<Value>() })
  table('left')
    .join('joined', table('right'), { key: ({ u }) => u }, (a, b) => ({ u: a.u, x: b.x }))
    .to('out')
  const arrivals: Arrival[] = []
  const disturbances: Disturbance[] = []
  let at = START
  const write = (topic: string, key: string): void => {
    const value = random.chance(topic === 'right' ? 0.4 : 0.1)
      ? null
      : { u: random.pick(['a', 'a', 'd']), x: arrivals.length }
    arrivals.push({ at, topic, key, value, timestamp: at })
  }
  for (let round = 0; round < 8; round++, at += 20_000) {
    if (round % 2 === 1) for (const key of ['a', 'd']) write('right', key)
    else for (let left = 25; left > 0; left--) write('left', `k${random.int(0, 50)}`)
    const from = at + random.int(1, 250)
    disturbances.push({ kind: 'crash', worker: 'all', from, to: from + 150 })
  }
  const run = { topology: app.topology(), arrivals, disturbances, from: START, to: at + HOUR, idleMs: app.idleMs }
  const { failed, topics } = await new Timeline({
    ...run,
    random,
    stepsPerTurn: STEPS_PER_TURN,
    mayRepeat: random.chance(0.7),
  }).play()
  const [left, right] = [tableOf(arrivals, 'left'), tableOf(arrivals, 'right')]
  const wrong = ['out', 'model-joined-changelog'].flatMap((topic) => {
    const last = new Map(
      resultsOf({ out: topics.records(topic) }).map(({ key, value }) => [key ?? '', value as Value | null]),
    )
    return [...new Set([...left.keys(), ...last.keys()])]
      .filter((key) => last.get(key)?.x !== right.get(left.get(key)?.value.u ?? '')?.value.x)
      .map((key) => `the result of ${key} in ${topic} is wrong`)
  })
  // One commit covers at most four event loop turns: two that run jobs, and two that process records.
  const isTooLarge = topics.largestCommit > 4 * STEPS_PER_TURN
  return [...failed, ...wrong, ...(isTooLarge ? [`one commit has ${topics.largestCommit} records`] : [])]
}
