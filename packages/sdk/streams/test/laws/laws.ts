// Laws that hold for every application. They compare runs with each other, or a step's results with its input, so they
// need no model that predicts the results of untidy input. Each law yields its violations.
import { json, text } from '@millrace/client'
import { inspect } from 'node:util'
import { type Description, describe } from '../../src/graph/describe.ts'
import { bypassDetours } from '../../src/graph/detours.ts'
import { ErasureScope } from '../../src/graph/erasure-scope.ts'
import type { Node } from '../../src/graph/node.ts'
import type { Topology } from '../../src/graph/topology.ts'
import { type App, collect, streams } from '../../src/index.ts'
import { ErasedKeys } from '../../src/task/erased-keys.ts'
import { type Chunk, chunkFormat } from '../../src/task/lists.ts'
import { withSortedKeys } from '../../src/task/sorted-keys.ts'
import type { StoreSpec } from '../../src/task/store.ts'
import { drawProgram } from './operators.ts'
import type { Flow, InputTopic, Program, Value } from './program.ts'
import { type Arrival, DAY_MS, drawInput, KEYS, LONG, type Result, Run, START } from './run.ts'

type Law = (program: Program) => AsyncGenerator<string>

const UNTIDY = { disorderMs: 15_000 }
const CACHED = { cacheBytes: 1 << 24 }

function* differences(what: string, a: readonly string[], b: readonly string[]): Generator<string> {
  const [left, right] = [a.toSorted(), b.toSorted()]
  const at = [...left, undefined].findIndex((line, index) => line !== right[index])
  if (at >= 0) yield `${what}: ${a.length} and ${b.length} results, first difference ${left[at]} and ${right[at]}`
}

function* compare(flows: readonly Flow[], a: Run, b: Run, ignoredKey?: string): Generator<string> {
  const lines = (run: Run, name: string): string[] =>
    run
      .read(`out-${name}`)
      .filter(({ key }) => key !== ignoredKey)
      .map(({ key, value, timestamp }) => `[${timestamp - START} ${key} ${value?.id} ${value?.x}]`)
  for (const { name } of flows) yield* differences(name, lines(a, name), lines(b, name))
}

function exactFlows({ flows }: Program): Flow[] {
  return flows.filter(({ isRacy }) => !isRacy)
}

/** Follows some records with a changed copy, which arrives at the same time and so moves no watermark. */
function withCopies({ random }: Program, input: readonly Arrival[], change: (value: Value) => Partial<Arrival>) {
  return input.flatMap((arrival) =>
    arrival.value !== null && random.chance(0.3)
      ? [arrival, { ...arrival, ...change(arrival.value as Value) }]
      : arrival,
  )
}

/** A late record is passed on as it came, so its `of` names the inputs of an earlier step, which need not be late. */
function lateIds(run: Run, step: string): (string | undefined)[] {
  return run.read(`late-${step}`).map(({ value }) => value?.id)
}

/** Returns the IDs of the records that are in a step's results, or late. */
function accountedIds(run: Run, step: string): Set<string | undefined> {
  const used = run.read(`out-${step}`).flatMap(({ value }) => [value?.id, ...(value?.of ?? [])])
  return new Set([...used, ...lateIds(run, step)])
}

/** Checks that each record and tombstone that a step must keep is in its results, is counted, or has failed. */
function* vanishedRecords(run: Run, { name, data, nodes, keeps = [], within, makesEvents }: Flow): Generator<string> {
  const [found, results] = [accountedIds(run, name), run.read(`out-${name}`)]
  const isTable = 'changes' in (data as object)
  const isPassed = ({ key, timestamp }: Result): boolean =>
    results.some((own) => own.value === null && own.key === key && own.timestamp === timestamp)
  const inputs = keeps.flatMap((input) => run.read(`out-${input.name}`))
  const missing = {
    records: inputs.filter(({ value }) => value !== null && !found.has(value.id)),
    // A table emits no deletion of a key that it does not have.
    tombstones: inputs.filter((input) => input.value === null && !isTable && !isPassed(input)),
  }
  const sum = (counter: string): number =>
    nodes.reduce((all, node) => all + (run.worker.counters(node)[counter] ?? 0), 0)
  const failed = run.refused.filter(({ step }) => nodes.includes(step))
  const keyless = failed.filter(({ record }) => record?.key === null).length
  const counted = {
    records: keyless + sum('duplicate') + (within ? 0 : sum('withoutPartner')),
    tombstones: failed.length - keyless + (makesEvents ? sum('withoutValue') : 0),
  }
  for (const what of ['records', 'tombstones'] as const)
    if (missing[what].length > counted[what])
      yield `${name}: ${missing[what].length - counted[what]} ${what} vanish, as ${JSON.stringify(missing[what][0])}`
}

/** Finds the records that have a partner in a stream-stream join, although neither is late and no pair has them. */
function* lostMatches(run: Run, { name, inputs, within }: Flow): Generator<string> {
  if (within === undefined) return
  const late = new Set(lateIds(run, name))
  const matched = new Set(run.read(`out-${name}`).flatMap(({ value }) => value?.of ?? []))
  const [lefts = [], rights = []] = inputs.map((input) =>
    run.read(`out-${input.name}`).filter(({ key, value }) => key !== null && value !== null && !late.has(value.id)),
  )
  for (const left of lefts)
    for (const right of rights) {
      const [ms, ids] = [right.timestamp - left.timestamp, [left, right].map(({ value }) => value?.id ?? '')]
      if (left.key === right.key && ms >= -within.before && ms <= within.after && !ids.some((id) => matched.has(id)))
        yield `${name}: ${ids.join(' and ')} are neither joined nor late`
    }
}

/** Checks that each record of a stream-stream join is in a result, late, still stored or counted. */
function* uncountedRecords(run: Run, { name, inputs, within }: Flow): Generator<string> {
  if (within === undefined) return
  const found = accountedIds(run, name)
  const entries = ['left', 'right'].flatMap((side) => run.worker.entries(`${name}-${side}`))
  const stored = Buffer.concat(entries.map(([, { value }]) => value))
  const ids = inputs
    .flatMap((input) => run.read(`out-${input.name}`))
    .flatMap(({ key, value }) => (key === null || value === null ? [] : value.id))
  const gone = ids.filter((id) => !found.has(id) && !stored.includes(`"id":"${id}"`)).length
  const { withoutPartner = 0 } = run.worker.counters(name)
  // The number is only a lower bound if records share an ID.
  if (new Set(ids).size === ids.length ? gone !== withoutPartner : gone > withoutPartner)
    yield `${name}: ${gone} records have expired without a partner, and ${withoutPartner} are counted`
}

/** Checks that `distinct` passes no two twins, and drops only a record whose twin it has passed. */
function* wrongDuplicates(run: Run, { name, inputs, distinctMs }: Flow): Generator<string> {
  if (distinctMs === undefined) return
  const events = (flow?: string): Result[] => run.read(`out-${flow}`).filter((row) => row.key !== null && row.value)
  const [passed, late] = [events(name), new Set(lateIds(run, name))]
  const twins = ({ key, value, timestamp }: Result): number =>
    passed.filter(
      (other) =>
        other.key === key &&
        Number(other.value?.x) % 3 === Number(value?.x) % 3 &&
        Math.abs(other.timestamp - timestamp) <= distinctMs,
    ).length
  for (const row of passed) if (twins(row) > 1) yield `${name}: ${row.value?.id} passes with its twin`
  for (const row of events(inputs[0]?.name))
    if (twins(row) === 0 && !late.has(row.value?.id)) yield `${name}: ${row.value?.id} is dropped without a twin`
}

/** Returns the record keys of a store's entries or timers. */
function storedKeys({ worker }: Run, { name, keys, value: format, timerKey }: StoreSpec): unknown[] {
  return worker.entries(name).flatMap(([key, { value }]) => {
    if (timerKey === undefined)
      return [keys.recordKey(keys.decode(Buffer.from(key, 'latin1'), { topic: name, part: 'key' }))]
    const { items } = format.decode(value, { topic: name, part: 'value' }) as Chunk<unknown>
    return items.map((item) => item.value && timerKey(item.value))
  })
}

/** Whether the results for a key can depend on the records of other keys. */
function hasOtherKeys({ nodes }: Flow, topology: Topology): boolean {
  const isOfOthers = (node: Node): boolean => node.kind === 'step' && ['lookup', 'subscribe'].includes(node.type)
  return topology.nodes.some((node) => nodes.includes(node.name) && isOfOthers(node))
}

/** Rewrites one side of a join as releases before 0.3 stored it: with mark 1 for matched and for closed records. */
function markAsReleased({ worker }: Run, step: string, side: string, afterMs: number): void {
  const [format, context] = [chunkFormat(text), { topic: step, part: 'value' } as const]
  const watermark = Math.max(...worker['tasks'].flatMap(({ task }) => task['watermarks'].get(step)?.closed ?? []))
  for (const [, { value }] of worker.entries(`${step}-${side}`)) {
    const { items, last } = format.decode(value, context)
    const marked = items.map((item) =>
      item.mark > (item.time + afterMs < watermark ? 0 : 2) ? { ...item, mark: 1 } : item,
    )
    value.set(format.encode({ items: marked, last }, context))
  }
}

function refersTo(buffers: ReadonlySet<ArrayBufferLike>, root: unknown): boolean {
  const reached = new Set([root])
  for (const value of reached)
    if (ArrayBuffer.isView(value)) {
      if (buffers.has(value.buffer)) return true
    } else if (typeof value === 'object' && value !== null)
      for (const part of value instanceof Map ? value.values() : Object.values(value)) reached.add(part)
  return false
}

export const LAWS: Readonly<Record<string, Law>> = {
  async *'partitioning does not change the result'(program) {
    const input = drawInput(program)
    const spread = await new Run(program, { partitions: 3 }).finish(input)
    yield* compare(exactFlows(program), await new Run(program).finish(input), spread)
  },

  async *'a lookup finds its row although the function of its key changes'(program) {
    const [name, formats] = program.input('table')
    const table = program.topics.at(-1) as InputTopic
    const rows = program.app.table(name, formats)
    program.stream().data.join('probe', rows, { key: () => program.random.pick(KEYS) }, (value) => value)
    const run = await new Run(program, { partitions: 3 }).send([
      ...KEYS.map((key) => ({ topic: table, key, value: '{}', now: START, timestamp: START, header: 0 })),
      ...drawInput(program).filter(({ topic }) => topic !== table),
    ])
    const { withoutPartner = 0 } = run.worker.counters('probe')
    if (withoutPartner > 0) yield `${withoutPartner} records miss their rows`
  },

  async *'a rollback brings back the same partitioning'({ app }) {
    const deploy = (next: App, stored: Description): Description => describe(bypassDetours(next.topology(), stored))
    const upgraded = deploy(app, app.describe('json'))
    const again = deploy(app, deploy(streams(app.name), upgraded))
    const topics = ({ internalTopics }: Description): string[] => internalTopics.map(({ name }) => name)
    yield* differences('internal topics', topics(upgraded), topics(again))
  },

  async *'every input is accounted for'(program) {
    const input = drawInput(program, { length: 80, disorderMs: program.random.pick([4000, 15_000]) })
    const run = await new Run(program, { partitions: program.random.pick([1, 1, 3]) }).finish(input)
    for (const error of run.errors) yield `a valid record fails: ${error.message}`
    for (const flow of program.flows) {
      yield* vanishedRecords(run, flow)
      yield* lostMatches(run, flow)
      yield* uncountedRecords(run, flow)
      yield* wrongDuplicates(run, flow)
    }
    for (const { name, isTable } of program.topics) {
      const sent = input.filter(({ topic, key }) => isTable && topic.name === name && key === null).length
      const failed = run.refused.filter((error) => isTable && error.input?.topic === name && error.record?.key === null)
      const steps = [name, `${name}-rows`]
      const skipped = steps.reduce(
        (sum, step) => sum + (isTable ? (run.worker.counters(step)['withoutKey'] ?? 0) : 0),
        0,
      )
      if (failed.filter(({ step }) => steps.includes(step)).length + skipped !== sent)
        yield `${name}: a record without a key vanishes`
    }
  },

  async *'an output gets no tombstone of a key that it has never got'(program) {
    for (const { name, data } of program.streams) data.to(`default-${name}`, undefined, { key: text })
    const input = drawInput(program, { tombstones: 0.4 })
    const isFirst = ({ topic, key }: Arrival, at: number): boolean =>
      !input.slice(0, at).some((other) => other.topic === topic && other.key === key && other.value !== null)
    const run = await new Run(program).finish(input.filter((one, at) => one.value !== null || !isFirst(one, at)))
    for (const { name } of program.streams) {
      const results = run.read(`default-${name}`)
      for (const { key } of results)
        if (results.every((other) => other.key !== key || other.value === null)) yield `${name} discloses ${key}`
    }
  },

  async *'a record that is emitted as unmatched is in no pair, even after an upgrade'(program) {
    const { app, random } = program
    const within = { before: random.pick([0, 2000, 9000]), after: random.pick([2000, 9000]) }
    const [left, right] = [app.stream(...program.input('stream', text)), app.stream(...program.input('stream', text))]
    const kind = random.pick(['left', 'outer'] as const)
    left.join('probe', right, { within, kind }, (a, b) => ({ of: [a?.id ?? [], b?.id ?? []].flat() })).to('pairs')
    const topics = program.topics.slice(-2)
    const input = drawInput(program, { ...UNTIDY, length: 80 }).map((one) => ({ ...one, topic: random.pick(topics) }))
    const run = new Run(program)
    for (let at = 0; at < input.length; at += 10) {
      await run.send(input.slice(at, at + 10))
      markAsReleased(run, 'probe', 'left', within.after)
      markAsReleased(run, 'probe', 'right', within.before)
      run.worker.restart()
    }
    const results = (await run.finish([])).read('pairs').map(({ value }) => value?.of ?? [])
    for (const id of results.filter(({ length }) => length === 1).flat())
      if (results.filter((ids) => ids.includes(id)).length > 1) yield `${id} is unmatched, and has another result`
  },

  async *'an undecodable record harms only itself'(program) {
    const input = drawInput(program, UNTIDY)
    const dirty = withCopies(program, input, () => ({ value: program.random.pick(['', '{"id":', '\0']) }))
    const run = await new Run(program).finish(dirty)
    if (run.errors.length !== dirty.length - input.length) yield `${run.errors.length} errors are reported`
    yield* compare(program.flows, await new Run(program).finish(input), run)
  },

  async *'a throwing function harms no other key'(program) {
    const input = drawInput(program)
    const dirty = withCopies(program, input, (value) => ({
      key: 'bad',
      value: { ...value, ref: 'bad', bad: program.random.pick(program.flows).name },
    }))
    yield* compare(
      exactFlows(program),
      await new Run(program).finish(input),
      await new Run(program).finish(dirty),
      'bad',
    )
  },

  async *'a row that has failed leaves no trace once it is replaced'(program) {
    const tables = program.tables.filter(({ hasHistory }) => !hasHistory)
    const steps = tables.filter(({ inputs }) => inputs.length > 0)
    if (steps.length === 0) return
    const input = drawInput(program, { length: 80, tombstones: 0.35 })
    const dirty = input.flatMap((arrival) => {
      const value = { id: 'bad', ref: program.random.pick(KEYS), x: 1, bad: program.random.pick(steps).name }
      return program.random.chance(0.5) ? [{ ...arrival, value }, arrival] : arrival
    })
    const [clean, run] = [await new Run(program).send(input), await new Run(program).send(dirty)]
    // The headers of a join's row are those of its last change, which a replaced row can also cause.
    if (program.lines.includes('(reads headers)') && tables.some(({ inputs }) => inputs.length > 1)) return
    for (const { name } of tables) yield* differences(name, clean.rows(`out-${name}`), run.rows(`out-${name}`))
  },

  async *'an absurd time harms no other key'(program) {
    const input = drawInput(program)
    const timestamp = program.random.pick([START + 400 * DAY_MS, 1000 * START])
    const dirty = withCopies(program, input, (value) => ({ key: 'bad', value: { ...value, ref: 'bad' }, timestamp }))
    yield* compare(
      exactFlows(program),
      await new Run(program).finish(input),
      await new Run(program).finish(dirty),
      'bad',
    )
  },

  async *'an absurd time does not pass to the results of other records'(program) {
    const input = drawInput(program)
    const timestamp = START + program.random.pick([0.2, 400, 1e6]) * DAY_MS
    const run = await new Run(program).send(withCopies(program, input.slice(0, 20), () => ({ timestamp })))
    const flows = exactFlows(program).filter(({ isTimed }) => !isTimed)
    const count = ({ name }: Flow): number => run.read(`out-${name}`).filter((row) => row.timestamp >= timestamp).length
    const before = flows.map(count)
    await run.send(input.slice(20))
    for (const [at, flow] of flows.entries()) if (count(flow) !== before[at]) yield `${flow.name}: the time sticks`
  },

  async *'an evicted cache changes nothing'(program) {
    const input = drawInput(program, UNTIDY)
    yield* compare(program.flows, await new Run(program, CACHED).finish(input), await new Run(program).finish(input))
  },

  async *'a restart changes nothing'(program) {
    const input = drawInput(program, { length: 25 })
    const restarted = await new Run(program, { restarts: true }).finish(input)
    yield* compare(exactFlows(program), await new Run(program, CACHED).finish(input), restarted)
  },

  async *'an erased key leaves nothing, and the other keys stay as they are'(program) {
    const { random, app } = program
    const erased = random.pick(['a', 'bb', 'ccc', 'é'])
    const isPrefix = random.chance(0.3)
    const given = {
      keys: isPrefix ? [] : [Buffer.from(erased)],
      prefixes: isPrefix ? [Buffer.from(erased[0] ?? '')] : [],
    }
    const target = { topics: program.topics.map(({ name }) => name) }
    const input = drawInput(program, { ...UNTIDY, length: 50 })
    const [before, after] = [input.slice(0, 30), input.slice(30).filter(({ key }) => key !== erased)]
    const run = await new Run(program, { cacheBytes: random.pick([0, 1 << 24]) }).send(before)
    const [scope, topology] = [new ErasureScope(app.describe('json'), target), withSortedKeys(app.topology())]
    const isCovered = (node: string): boolean => scope.covered.some(({ name }) => name === node)
    const stores = topology.parts.flatMap(({ steps }) =>
      steps.flatMap((step) => (isCovered(step.name) ? step.stores : [])),
    )
    await run.worker.erase(target, new ErasedKeys(given, []))
    for (const store of stores) if (storedKeys(run, store).includes(erased)) yield `${store.name} keeps the key`
    const isErased = ({ name }: Flow): boolean => isCovered(`write out-${name}`)
    const ofKey = ({ name }: Flow): number => run.read(`out-${name}`).filter(({ key }) => key === erased).length
    for (const { name } of program.tables.filter(isErased))
      if (run.rows(`out-${name}`).some((row) => row.startsWith(`${erased}: `))) yield `${name} gets no tombstone`
    const counts = new Map(program.flows.filter(isErased).map((flow) => [flow, ofKey(flow)]))
    await run.finish(after)
    for (const { message } of run.errors) yield `a valid record fails: ${message}`
    // A flow with another key upstream can get the key anew, and can have results that the erased key has been part of.
    const isApart = (flow: Flow): boolean =>
      isErased(flow) && flow.inputs.every(isApart) && !hasOtherKeys(flow, topology)
    const whole = await new Run(program).finish([...before, ...after])
    yield* compare(exactFlows(program).filter(isApart), whole, run, erased)
    for (const [flow, count] of counts)
      if (isApart(flow) && ofKey(flow) > count) yield `${flow.name} has a result of the key`
    // A table that follows from the rows of its inputs is as if they had been deleted.
    const { now } = before.at(-1) as Arrival
    const deletions = program.topics.map((topic) => ({
      topic,
      key: erased,
      value: null,
      timestamp: now,
      now,
      header: 0,
    }))
    const deleted = await new Run(program).finish([...before, ...deletions, ...after])
    for (const { name, isRacy, hasHistory } of program.tables)
      if (!isRacy && (!hasHistory || program.streams.length === 0))
        yield* differences(name, deleted.rows(`out-${name}`), run.rows(`out-${name}`))
  },

  async *'a value keeps its type in the state'(program) {
    const odd = program.random.pick([new Date(0), new Set([1]), new Map([[1, 2]]), Number.NaN, -Infinity])
    const { data } = program.stream()
    const values = data.map(({ x }) => ({ field: x === 0 ? odd : x }))
    const show = (...seen: unknown[]): string => inspect(seen, { depth: null })
    program.random
      .pick([
        () => values.aggregate('odd', { all: collect() }).map((result) => show(result)),
        () => values.join('odd', values, { within: '5s' }, show),
        () => data.join('probe', values.toTable('odd'), {}, (_, row) => show(row)),
      ])()
      .to('seen')
    const input = drawInput(program)
    const run = await new Run(program).finish(input)
    const cached = await new Run(program, CACHED).finish(input)
    const seen = (of: Run): string[] => of.read('seen').map((result) => result.text)
    yield* differences('odd', seen(cached), seen(run))
    for (const { message } of run.errors) yield `a valid record fails: ${message}`
  },

  async *'a lookup finds what the table has emitted'(program) {
    const tables = program.tables.filter(({ isRacy }) => !isRacy)
    if (tables.length === 0) return
    const input = drawInput(program, UNTIDY)
    const { now } = input.at(-1) as Arrival
    const probes = tables.flatMap(({ name, data }) => {
      const topic = { name: `probe-${name}`, key: data.origin.key, isTable: false }
      const stream = program.app.stream(topic.name, { key: topic.key })
      stream.join(topic.name, data, {}, (_, row) => row).to(`found-${name}`, json(), { key: text })
      return KEYS.map((key) => ({ topic, key, value: '?', now, timestamp: now, header: 0 }))
    })
    const run = await new Run(program).send([...input, ...probes])
    for (const { name } of tables) yield* differences(name, run.rows(`out-${name}`), run.rows(`found-${name}`))
  },

  async *'what passes through unchanged keeps its bytes'(program) {
    const run = await new Run(program).finish(drawInput(program, UNTIDY))
    // A value with the field `raw` has changed its format.
    const isRounded = ({ text: json }: Result): boolean => /"long"(?!.*"raw")/.test(json) && !json.includes(LONG)
    for (const { name } of program.flows)
      if ([...run.read(`out-${name}`), ...run.read(`late-${name}`)].some(isRounded))
        yield `${name}: a number is rounded`
  },

  async *'state follows what is live'(program) {
    const { random, topics, app } = program
    const keys = Array.from({ length: random.chance(0.1) ? random.int(30, 150) : 3 }, (_, at) => `k${at}`)
    const run = new Run(program, CACHED)
    const stores = app.topology().parts.flatMap((part) => part.stores.map(({ name }) => name))
    const sizes: number[][] = []
    // Every round updates the same keys, after the short windows of the last round have closed.
    for (let round = 0; round < 12; round++) {
      const now = START + round * 120_000
      const update = (key: string) => ({ key, value: { id: key, ref: key, x: 1 }, now, timestamp: now, header: 1 })
      await run.send(topics.flatMap((topic) => keys.map((key) => ({ topic, ...update(key) }))))
      sizes.push(stores.map((store) => run.worker.entries(store).reduce((sum, [, { value }]) => sum + value.length, 0)))
    }
    for (const [at, store] of stores.entries()) {
      const [a = 0, b = 0, c = 0] = [3, 7, 11].map((round) => sizes[round]?.[at])
      if (a > 0 && b > 1.6 * a && c > 1.35 * b) yield `${store} grows with ${keys.length} keys: ${a}, ${b}, ${c} bytes`
    }
  },

  async *'memory follows what is live'(program) {
    const run = await new Run(program, CACHED).send(drawInput(program, UNTIDY))
    for (const { task } of run.worker['tasks'])
      for (const [name, store] of task['stores'])
        if (refersTo(run.batches, store)) yield `${name} keeps a fetched batch in memory`
  },
}

/** Returns the first violation of a law by the program of a seed, with that program, or null. */
export async function findViolation(law: string, seed: number): Promise<string | null> {
  const program = drawProgram(seed)
  for await (const violation of (LAWS[law] as Law)(program)) return `${violation}${program.lines.join(' ')}`
  return null
}
