import { partitionOfKey } from '@millrace/client'
import { durationLiteral, errorMessage, MillraceError } from '@millrace/base'
import { sleep } from '@millrace/client/internal'
import type { SourceNode } from '../../graph/node.ts'
import {
  changelogTopic,
  inputsOf,
  type SubTopology,
  storesOf,
  queryableStores,
  type Topology,
  taskId,
} from '../../graph/topology.ts'
import type { StoreSpec } from '../../task/store.ts'
import type { Members } from '../assignment/members.ts'
import type { Placements } from '../partitions/placements.ts'
import type { PageRequest, QueryPeers } from './query-peers.ts'
import type { State } from './state.ts'
import type { TaskRunner } from '../tasks/task-runner.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import { taskIds } from '../topics.ts'
import { type ReadPage, type ValueEntry, WorkerStore } from './worker-store.ts'
import type { KeyRange, World } from '../world.ts'

export interface QueriesDeps {
  readonly world: World
  readonly topology: Topology
  readonly counts: PartitionCounts
  readonly placements: Placements
  readonly members: Members
  /** The tasks of this worker, by name. */
  readonly runners: ReadonlyMap<string, TaskRunner>
  /** The state of the global tables; null until they are loaded. */
  readonly globals: () => State | null
  /** The address of this worker, if it has one. */
  readonly address: string
  /** Set if queries are forwarded to the owners of their tasks. */
  readonly peers: QueryPeers | null
  /** How long a query waits for a task. */
  readonly timeoutMs: number
}

/** Builds the error for a query whose task is owned by the worker at `address`. */
type NotOwnerError = (store: string, address: string) => MillraceError

interface ReadContext {
  readonly store: string
  readonly task: string | null
  readonly elsewhere: NotOwnerError
}

const TICK_MS = 20

/**
 * Locates the state for interactive queries. A query waits while the task that owns the state is unassigned or is
 * starting on this worker, so it never reads partly restored state. In the methods below, a `task` of null means the
 * global tables.
 */
export class Queries {
  private readonly deps: QueriesDeps
  /** The next retry tick, shared by all waiting queries. */
  private tick: Promise<void> | null = null
  /** Set once the worker has stopped. `cause` is the error that stopped the worker, if any. */
  private end: { readonly cause: Error | undefined } | null = null

  constructor(deps: QueriesDeps) {
    this.deps = deps
    if (deps.peers !== null) deps.peers.readOwn = (page) => this.answer(page)
  }

  store<K, V>(name: string): WorkerStore<K, V> {
    const { spec, subTopology } = this.findStore(name)
    const reader =
      (task: string | null, elsewhere: NotOwnerError): ReadPage =>
      (range, store = name) =>
        this.read({ store, task, elsewhere }, range)
    return new WorkerStore<K, V>(spec, {
      changelog: changelogTopic(this.deps.topology.name, spec),
      all: async () => {
        if (subTopology === null) return [reader(null, movedAway)]
        const all = taskIds(subTopology, this.deps.counts)
        const tasks = this.deps.peers === null ? await this.ownTasks(name, all) : all
        return tasks.map((task) => reader(task, movedAway))
      },
      of: async (key) => reader(await this.findTask(name, key), keyElsewhere),
    })
  }

  async locate(store: string, key: unknown): Promise<string | null> {
    const { members, address } = this.deps
    if (address === '')
      throw new MillraceError('CONFIG_INVALID', 'The workers have no address configured.', {
        fix: "Pass each worker its own URL, as in app.run({ address: 'http://10.0.0.5:8080' }).",
      })
    const task = await this.findTask(store, key)
    if (task === null) return address
    for await (const _ of this.attempts()) if (members.addressOf(task) !== null) break
    return members.addressOf(task)
  }

  /** Called when the worker stops. Queries stop waiting, because no more tasks will start. */
  close(cause?: Error): void {
    this.end ??= { cause }
    this.deps.peers?.close()
  }

  /**
   * Returns a store and its sub-topology, which is null for a global table. Throws if the store does not exist or is
   * not queryable.
   */
  private findStore(name: string): { readonly spec: StoreSpec; readonly subTopology: SubTopology | null } {
    const { topology } = this.deps
    const known = queryableStores(topology)
    const spec = topology.nodes.flatMap(storesOf).find((store) => store.name === name)
    if (spec !== undefined && known.includes(name))
      return { spec, subTopology: topology.parts.find(({ stores }) => stores.includes(spec)) ?? null }
    throw new MillraceError('CONFIG_INVALID', `The application has no store ${name}.`, {
      fix: known.length === 0 ? 'It has none.' : `It has ${known.join(', ')}.`,
    })
  }

  /** The task that owns a key. */
  private async findTask(store: string, wanted: unknown): Promise<string | null> {
    const { subTopology } = this.findStore(store)
    if (subTopology === null) return null
    const source = findSource(subTopology, store)
    const placed = await this.deps.placements.partitionOfKey(source, wanted)
    if (placed !== undefined) return taskId(subTopology, placed)
    const { topic, key } = source
    const sink = this.deps.topology.nodes.find((node) => node.kind === 'sink' && node.topic === topic)
    const format = (sink?.kind === 'sink' ? sink.partitionKey : undefined) ?? key
    const context = { topic, part: 'key' } as const
    await format.prepareEncode?.(wanted, context)
    return taskId(subTopology, partitionOfKey(format.encode(wanted, context), this.deps.counts.get(topic) ?? 1))
  }

  /** Returns those of the given tasks that this worker owns, after waiting until they are all running. */
  private async ownTasks(store: string, tasks: readonly string[]): Promise<readonly string[]> {
    const { members } = this.deps
    // A worker that was closed has handed its tasks over.
    if (this.end !== null && this.end.cause === undefined) return []
    let starting: string | null = null
    for await (const _ of this.attempts()) {
      // While the worker is not in its group, its assignment is unknown, so assume that it may own any of the tasks.
      const own = tasks.filter((task) => !members.isJoined || members.isOwn(task))
      starting = own.find((task) => this.stateOf(task) === null) ?? null
      if (starting === null) return own
    }
    throw this.unavailable(store, starting)
  }

  /**
   * Reads one page of a store's entries. The task's `State` is looked up for each page, because a task restart replaces
   * that object.
   */
  private async read({ store, task, elsewhere }: ReadContext, range: KeyRange): Promise<readonly ValueEntry[]> {
    const { world, members, peers, timeoutMs } = this.deps
    const startedAt = world.now()
    let forwarding: string | undefined
    for await (const _ of this.attempts()) {
      const own = await this.readOwn(store, task, range)
      if (own !== null) return own
      forwarding = undefined
      if (task === null || members.isOwn(task)) continue
      const [peer, address] = [members.peerOf(task), members.addressOf(task)]
      if (peers !== null && peer !== undefined)
        try {
          return await peers.read(peer, { store, task, range })
        } catch (error) {
          if (error instanceof MillraceError) throw error
          // The owner may have stopped or given the task away, which the next assignment shows.
          forwarding = `its worker at ${peer} has not answered: ${errorMessage(error)}.`
          if (world.now() - startedAt >= timeoutMs) break
        }
      else if (address !== null) throw elsewhere(store, address === '' ? 'another worker' : address)
    }
    throw this.unavailable(store, task, forwarding)
  }

  /** Resolves with null unless the task runs here. */
  private async readOwn(store: string, task: string | null, range: KeyRange): Promise<readonly ValueEntry[] | null> {
    const state = this.stateOf(task)
    try {
      return (await state?.entries(store, range)) ?? null
    } catch (error) {
      if (state?.isOpen === true) throw error
      return null
    }
  }

  /**
   * Reads a page for another worker. It neither waits nor forwards, so workers that disagree on the owner form no loop.
   * In another version, the store may belong to other tasks, and would look empty in this one.
   */
  private async answer({ store, task, range }: PageRequest): Promise<readonly ValueEntry[] | null> {
    const whole = this.deps.topology.nodes.flatMap(storesOf).find(({ parts }) => parts?.store.name === store)
    const { subTopology } = this.findStore(whole?.name ?? store)
    return this.deps.runners.get(task)?.subTopology === subTopology ? this.readOwn(store, task, range) : null
  }

  /**
   * Paces the attempts of a query: yields immediately and then every `TICK_MS`, until the query times out or the worker
   * stops. The timeout is counted in ticks, so that a process pause does not use it up.
   */
  private async *attempts(): AsyncGenerator<void, void> {
    for (let waitedMs = 0; this.end === null; waitedMs += TICK_MS) {
      yield
      if (waitedMs >= this.deps.timeoutMs) return
      await (this.tick ??= sleep(this.deps.world, TICK_MS).then(() => void (this.tick = null)))
    }
  }

  private stateOf(task: string | null): State | null {
    const { globals, runners } = this.deps
    return task === null ? globals() : (runners.get(task)?.running?.state ?? null)
  }

  private unavailable(store: string, task: string | null, forwarding?: string): MillraceError {
    if (this.end !== null) {
      const { cause } = this.end
      const why = cause === undefined ? 'was closed.' : `has stopped: ${cause.message}`
      return new MillraceError('REQUEST_REFUSED', `The store ${store} cannot be read, because the worker ${why}`, {
        cause,
        retriable: true,
        fix: 'Query another worker.',
      })
    }
    const waited = `The query has waited for ${durationLiteral(this.deps.timeoutMs)}`
    const state = forwarding === undefined ? 'starting' : 'unavailable'
    const message = `The task ${task ?? 'of the global tables'} with keys of ${store} is ${state}. ${waited}; ${forwarding ?? this.describeDelay(task)}`
    return new MillraceError('REQUEST_REFUSED', message, {
      retriable: true,
      fix: 'Retry later, or increase queryTimeout in app.run.',
    })
  }

  private describeDelay(task: string | null): string {
    const { runners, members } = this.deps
    if (!members.isJoined) return 'this worker has lost contact with its group.'
    const status = task === null ? undefined : runners.get(task)?.status
    if (status === undefined) return 'the workers are still rebalancing.'
    if (status.state === 'restoring') return `the task has ${status.recordsToRestore} records left to restore.`
    return status.error === null ? 'the task is not running yet.' : `its last attempt failed: ${status.error.message}`
  }
}

function keyElsewhere(store: string, address: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `The key is in a partition of ${store} that ${address} owns.`, {
    fix: 'Find the owner with `worker.locate`, and query that worker. Or give all workers the option queries, which forwards the query.',
  })
}

function movedAway(store: string, address: string): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `A partition of ${store} moved to ${address} while its entries were being read.`,
    {
      retriable: true,
      fix: 'Read the entries again.',
    },
  )
}

/** Returns the source that determines how a store's keys are partitioned. */
function findSource({ nodes }: SubTopology, store: string): SourceNode {
  let node = nodes.find((candidate) => storesOf(candidate).some(({ name }) => name === store))
  while (node !== undefined && node.kind !== 'source') {
    // For a foreign-key join, follow input 1, the left table, which determines how the results are partitioned. Input 0
    // carries the responses from the right table, which are just routed to the left row's partition.
    const input = inputsOf(node)[node.kind === 'step' && node.settings['by'] === 'foreign key' ? 1 : 0]
    node = nodes.find(({ name }) => name === input?.node)
  }
  if (node === undefined) throw new Error(`nothing feeds the store ${store}`)
  return node
}
