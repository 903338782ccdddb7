import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { isRetriable } from '@millrace/base'
import { type Client, json, text } from '@millrace/client'
import { type Arrival, type SimulatedProgram, State } from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { PRICES } from './plan.ts'
import type { Site } from './site.ts'
import { createWorld, STATE_DIR, type WorkerMachine } from './worker-machine.ts'

export interface JudgeDeps {
  readonly program: Pick<SimulatedProgram, 'app' | 'text' | 'compare' | 'revisedOutputs'>
  readonly inputs: readonly string[]
  readonly machines: readonly WorkerMachine[]
  readonly site: Site
  readonly process: ClientProcess
}

const POLL_MS = 500
const TIMEOUT_MS = 40_000
/** The time in which a worker rejoins the group, and its new tasks read their inputs to the end. */
const REBALANCE_MS = 10_000
/** A clock jump that is long enough to close all windows of a program, even if one window feeds another. */
const IDLE_MS = 48 * 3_600_000

/** Checks the workers' results and state against the records in the cluster's topics. */
export class Judge {
  resultCount = 0
  private readonly deps: JudgeDeps
  private readonly client: Client

  constructor(deps: JudgeDeps, client: Client) {
    this.deps = deps
    this.client = client
  }

  /** Waits until all workers are running, have committed all records, and have an up-to-date global table. */
  async settle(): Promise<void> {
    await this.eventually('workers-catch-up', async () => this.findStartingWorker() ?? this.findLag())
    if (this.deps.inputs.includes(PRICES))
      await this.eventually('global-table-equals-topic', () => this.comparePrices())
  }

  /** Lets the clock close all windows, stops the workers, and checks the results. */
  async checkResults(): Promise<void> {
    const { site, machines, process } = this.deps
    await this.settle()
    let jump = { atMs: -Infinity, tasks: '' }
    await this.eventually('results-equal-batch', async () => {
      // A task that starts waits `idle` for its upstream tasks, so the clock jumps again after a late rebalance.
      const tasks = JSON.stringify(machines.map(({ worker }) => worker?.tasks.map(({ id }) => id)))
      if (tasks !== jump.tasks && process.now() >= jump.atMs + REBALANCE_MS) {
        site.trace('judge', 'all inputs become idle')
        site.idleMs += IDLE_MS
        jump = { atMs: process.now(), tasks }
      }
      return (await this.findLag()) ?? this.compareResults()
    })
    for (const machine of machines) machine.close('worker')
    await this.stopped(machines)
    await this.resultsAgree()
  }

  resultsAgree(): Promise<void> {
    return this.eventually('results-equal-batch', () => this.compareResults())
  }

  started(): Promise<void> {
    return this.eventually('workers-catch-up', async () => this.findStartingWorker())
  }

  stopped(machines: readonly WorkerMachine[]): Promise<void> {
    return this.eventually('workers-close', async () => machines.find(({ process }) => process !== null)?.host ?? null)
  }

  /** Checks that each store on the machine's disk matches its changelog up to the stored position. */
  async checkState(machine: WorkerMachine, isCurrent: (state: State) => boolean): Promise<void> {
    const { site, process, program } = this.deps
    const disk = machine.disk.mount({ wait: () => Promise.resolve() })
    const deps = { world: createWorld(site, process, disk), log: machine.createLogger('judge') }
    const directory = join(STATE_DIR, program.app.name)
    for (const task of (await disk.list(directory)).filter((name) => !name.includes('@'))) {
      await using state = await State.find(deps, join(directory, task))
      if (state === null || !isCurrent(state)) continue
      for (const store of Object.keys(state.position.changelogs)) {
        const problem = await this.compareStore(state, store, Number(task.split('-').at(-1)))
        assertInvariant(
          problem === null,
          'state-equals-changelog',
          () => `${machine.host}, ${task}, ${store}: ${problem}`,
        )
      }
    }
  }

  /** Waits until `findProblem` returns null. Reports a violation of `invariant` on timeout. */
  async eventually(invariant: string, findProblem: () => Promise<string | null>): Promise<void> {
    const { process } = this.deps
    for (const deadline = process.now() + TIMEOUT_MS; ; await process.sleep(POLL_MS)) {
      const problem = await findProblem().catch((error: Error) =>
        isRetriable(error) ? error.message : Promise.reject(error),
      )
      if (problem === null) return
      assertInvariant(process.now() < deadline, invariant, () => problem)
    }
  }

  /** Reads topics to their ends. */
  async read(topics: readonly string[]): Promise<(Arrival & { readonly value: object | null })[]> {
    const assign = topics.map((topic) => ({ topic }))
    const records = await collect(this.client.consumer({ assign, until: 'end', key: text, value: json<object>() }))
    return records.map(({ topic, key, value, timestamp }) => ({ topic, key, value, timestamp, at: timestamp }))
  }

  private findStartingWorker(): string | null {
    const found = this.deps.machines.find(
      ({ worker }) => worker?.tasks.some(({ state }) => state !== 'running') ?? true,
    )
    return found === undefined ? null : `${found.host} is starting: ${JSON.stringify(found.worker?.tasks)}`
  }

  private async findLag(): Promise<string | null> {
    const { app } = this.deps.program
    const { admin } = this.client
    const committed = await admin.groups.offsets(app.name)
    for (const topic of new Set(app.topology().parts.flatMap(({ sources }) => sources.map((source) => source.topic))))
      for (const [partition, end] of (await admin.topicOffsets(topic, 'latest')).entries()) {
        const offset = committed.find((entry) => entry.topic === topic && entry.partition === partition)?.offset ?? 0
        if (offset !== end) return `${topic}-${partition} ends at ${end}, but the committed offset is ${offset}`
      }
    return null
  }

  private async compareResults(): Promise<string | null> {
    const { program, inputs } = this.deps
    const results = await this.read(['out'])
    const input = (await this.read(inputs)).sort((a, b) => a.at - b.at)
    const differences = program.compare(input, results)
    for (const { topic, compare } of program.revisedOutputs)
      differences.push(...compare(input, await this.read([topic])))
    this.resultCount = results.length
    return differences.length === 0 ? null : [program.text, ...differences.slice(0, 20)].join('\n')
  }

  private async comparePrices(): Promise<string | null> {
    const expected = (await this.read([PRICES])).sort((a, b) => a.at - b.at)
    for (const { host, worker } of this.deps.machines) {
      const problem = compareTables(expected, await collect(worker?.store(PRICES).entries() ?? []))
      if (problem !== null) return `${host}: ${problem}`
    }
    return null
  }

  private async compareStore(state: State, store: string, partition: number): Promise<string | null> {
    const [start = 0, end = 0] = [state.position.begins?.[store], state.position.changelogs[store]]
    const topic = `${this.deps.program.app.name}-${store}-changelog`
    const records = await collect(this.client.consumer({ assign: [{ topic, partition }], until: 'end' }))
    // Skip local state that belongs to a deleted topic. Such state stays on disk until the task runs on this machine
    // again.
    const topicId = this.client.cachedMetadata(topic)?.topicId
    if ((state.position.topicIds[topic] ?? topicId) !== topicId) return null
    const toText = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString('latin1')
    const decode = ({ key, value }: Entry<Uint8Array | null>): Entry => ({ key: toText(key), value: toText(value) })
    const expected = records.filter(({ offset }) => offset >= start && offset < end).map(decode)
    return compareTables(expected, (await state.entries(store, { limit: Infinity })).map(decode))
  }
}

async function collect<T>(items: AsyncIterable<T> | Iterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

interface Entry<T = unknown> {
  readonly key: T
  readonly value: T
}

/** Describes the first key whose table entry differs from its last changelog record, or returns null. */
function compareTables(changes: readonly Entry[], entries: readonly Entry[]): string | null {
  for (const { key } of [...changes, ...entries]) {
    const [expected, found] = [changes, entries].map((all) => all.findLast((entry) => entry.key === key)?.value ?? null)
    if (!isDeepStrictEqual(expected, found)) return JSON.stringify({ key, expected, found })
  }
  return null
}
