import type { Logger } from '@millrace/base'
import type { ClientTimer } from '@millrace/client/internal'
import { changelogTopic } from '../../src/graph/topology.ts'
import { inputTopics } from '../../src/run/input/logs.ts'
import { runSettings } from '../../src/run/options.ts'
import type { Commit } from '../../src/run/commit/outputs.ts'
import { committedState, type Progress } from '../../src/run/resume/progress.ts'
import { restore } from '../../src/run/state/restore.ts'
import { State } from '../../src/run/state/state.ts'
import type { LoopDeps } from '../../src/run/tasks/task-deps.ts'
import { TaskLoop } from '../../src/run/tasks/task-loop.ts'
import type { World } from '../../src/run/world.ts'
import { WrittenTopics } from '../../src/run/commit/written-topics.ts'
import { MemoryDisk } from '../run/memory-disk.ts'
import type { MemoryTopics, TopicOptions } from './memory-topics.ts'

export interface SteppingOptions extends TopicOptions {
  readonly idleMs: number
  /** Simulates `atLeastOnce`, where a crash loses the last commit's offsets and some of its changes. */
  readonly mayRepeat?: boolean
  /** The maximum number of records, timers or job steps per turn. Default: 40. */
  readonly stepsPerTurn?: number
  /** The commit interval. By default, the task commits on every call of `step`. */
  readonly commitInterval?: number
}

interface SteppedTaskDeps extends Pick<LoopDeps, 'topology' | 'subTopology' | 'partition' | 'counts' | 'gracePeriods'> {
  readonly topics: MemoryTopics
  readonly clock: { now(): number }
  /** Collects the messages of all errors. */
  readonly failed: string[]
}

interface Running {
  readonly loop: TaskLoop
  readonly world: SteppedWorld
  readonly deliver: () => void
  readonly ending: AbortController
}

/** A real `TaskLoop` that runs only when it is stepped. Each start restores its state from the changelogs. */
export class SteppedTask {
  readonly worker: number
  private readonly deps: SteppedTaskDeps
  private readonly options: SteppingOptions
  private running: Running | null = null
  private lastCommit: Commit | null = null
  private stepsPerTurn = 1
  private busyUntil = 0

  constructor(deps: SteppedTaskDeps, options: SteppingOptions) {
    this.worker = (deps.subTopology.id + deps.partition) % 2
    this.deps = deps
    this.options = options
  }

  get wakeAt(): number {
    return this.busyUntil > this.deps.clock.now() ? this.busyUntil : (this.running?.loop['task'].wakeAt() ?? Infinity)
  }

  /** Runs one turn of the loop, and returns whether it did any work. With `isSlow`, each record takes seconds. */
  async step({ isSlow }: { readonly isSlow: boolean }): Promise<boolean> {
    const { random, stepsPerTurn = 40 } = this.options
    const now = this.deps.clock.now()
    if (this.busyUntil > now) return false
    this.stepsPerTurn = isSlow ? 1 : random.int(1, stepsPerTurn)
    const isNew = this.running === null
    const { loop, world, deliver } = (this.running ??= await this.start())
    const { records, commits } = loop.counts
    await world.step(deliver)
    if (isSlow && loop.counts.records > records) this.busyUntil = now + random.int(500, 9000)
    return isNew || loop.counts.records > records || loop.counts.commits > commits || world.isBusy
  }

  async stop(): Promise<void> {
    this.running?.ending.abort()
    await this.running?.world.step(() => undefined)
    this.running = this.lastCommit = null
  }

  crash(): void {
    if (this.options.mayRepeat === true && this.lastCommit !== null) this.deps.topics.interrupt(this.lastCommit)
    this.running = this.lastCommit = null
  }

  private async start(): Promise<Running> {
    const { topology, topics, clock, failed } = this.deps
    const { idleMs, mayRepeat, limits, commitInterval = 100 } = this.options
    const [world, ending, log] = [new SteppedWorld(clock), new AbortController(), errorLog(failed)]
    const { client, deliver } = topics.connect()
    const guarantee = mayRepeat === true ? 'atLeastOnce' : 'exactlyOnce'
    const deps: LoopDeps = {
      ...this.deps,
      world,
      client,
      idleMs,
      settings: runSettings(
        world,
        { bootstrap: ['unused:1'], stateDir: 'unused', onError: 'skip', guarantee, commitInterval, clock, log },
        topology.name,
      ),
      state: await State.open({ world, log }, 'state'),
      progress: this.readProgress(),
      outputs: { commit: async (commit) => topics.commit((this.lastCommit = commit)) },
      written: Object.assign(new WrittenTopics({ world, client }, [], log), limits && { limits, checksState: true }),
      sizes: { cacheBytes: 2000, pageSize: 3 },
      watch: { outage: { isRecent: false } },
      global: (name) => {
        throw new Error(`there is no global table ${name}`)
      },
      saveState: async () => undefined,
      ending: ending.signal,
      dropped: new AbortController().signal,
    }
    await this.restore(deps)
    const loop = await TaskLoop.create(deps)
    let left = 0
    Object.assign(loop['turn'], { begin: () => (left = this.stepsPerTurn), step: () => --left > 0 })
    world.afterReading(() => void loop.run().catch((error: Error) => failed.push(`a task stops: ${error.message}`)))
    return { loop, world, deliver, ending }
  }

  private readProgress(): Progress {
    const { subTopology, partition, topics } = this.deps
    const committed = topics.offsets.filter((commit) => commit.partition === partition)
    const offsets = inputTopics(subTopology)
      .filter((topic) => partition < topics.partitionCount(topic))
      .map((topic) => ({ topic, partition, offset: committed.find((commit) => commit.topic === topic)?.offset ?? 0 }))
    return { ...committedState(subTopology, partition, committed), offsets, adopting: [], topicIds: {}, unchecked: [] }
  }

  private restore(deps: LoopDeps): Promise<void> {
    const { topology, subTopology, partition, ending: signal } = deps
    const changelogs = subTopology.stores.map((store) => changelogTopic(topology.name, store))
    const logs = new Map(changelogs.map((topic) => [topic, this.deps.topics.describe({ topic, partition })]))
    return restore({
      ...deps,
      logs,
      signal,
      offsets: new Map(),
      storeStarts: {},
      isTransactional: false,
      progress: () => undefined,
    })
  }
}

function errorLog(messages: string[]): Logger {
  const warn: Logger['warn'] = ({ error }) => void (error instanceof Error && messages.push(error.message))
  const log: Logger = { debug: warn, info: warn, warn, error: warn, child: () => log }
  return log
}

/** How far each step advances the clock. A task loop polls at least this often. */
const STEP_MS = 1000
/** The delay of the timer that a task sets after fetching end offsets. */
const SHORT_MS = 5
const MAX_LOOKUPS = 3

/** A `World` whose monotonic clock advances by one poll interval per step, however far the wall clock jumps. */
class SteppedWorld implements World {
  readonly disk = new MemoryDisk('disk').mount({ wait: async () => undefined })
  readonly wallMs: () => number
  private readonly timers = new Set<{ readonly ms: number; readonly run: () => void }>()
  private ms = 0

  constructor(clock: { now(): number }) {
    this.wallMs = () => clock.now()
  }

  get isBusy(): boolean {
    return [...this.timers].some(({ ms }) => ms === 0)
  }

  async step(deliver: () => void): Promise<void> {
    const due = [...this.timers]
    this.ms += STEP_MS
    deliver()
    await settled()
    await this.fire(due)
    for (let round = 0; round < MAX_LOOKUPS; round++) {
      const short = [...this.timers].filter(({ ms }) => ms === SHORT_MS)
      if (short.length === 0) return
      // The end offset lookup can unblock more work. Advance the clock, so that this step commits that work too.
      if (round === 0) this.ms += STEP_MS
      await this.fire(short)
    }
  }

  now(): number {
    return this.ms
  }

  random(): number {
    return 0
  }

  uuid(): string {
    return `${this.ms}`
  }

  after(ms: number, run: () => void): ClientTimer {
    const timer = { ms, run, cancel: (): void => void this.timers.delete(timer), unref: () => timer }
    this.timers.add(timer)
    return timer
  }

  /** Fires only once. Interval timers are used only by pending calls, which all finish within a step. */
  every(ms: number, run: () => void): ClientTimer {
    return this.after(ms, run)
  }

  afterReading(run: () => void): ClientTimer {
    return this.after(0, run)
  }

  private async fire(timers: readonly { readonly ms: number; readonly run: () => void }[]): Promise<void> {
    for (const timer of timers) if (this.timers.delete(timer)) timer.run()
    if (timers.length > 0) await settled()
  }
}

/** Resolves once the microtask queue is empty. */
function settled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve))
}
