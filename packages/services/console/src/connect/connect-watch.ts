import { type WorkerRequest } from '@millrace/operations'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { type Finding, type Gap, type LostMember, taskFailed, workerLost } from '@millrace/diagnostics'
import { requestWorker } from './worker-request.ts'
import { rootCause, type ConnectorState, parseConnectors, failedTasks } from './connector-state.ts'
import type { Topologies } from './topologies.ts'
import { discoverWorkers, givenAddress, type WorkerAddress } from './worker-addresses.ts'
import { SourceTopics } from './source-topics.ts'

const EVERY_MS = 10_000
const FRESH_MS = 2_000
const WAIT_MS = 1_000
/** Limits how many worker groups are polled, since any user who may join groups could create any number of them. */
const MAX_GROUPS = 100
const MAX_ORIGINS = 1_000
/** The max number of workers of a group that are tried. */
const MAX_ADDRESSES = 3

/**
 * Provides details about connectors and streams applications that are missing from their group descriptions. The
 * connectors are not filtered by the user's permissions.
 */
export interface ProgramWatches {
  readonly connect: ConnectWatch
  readonly topologies: Topologies
}

/** A group of Connect workers and their connectors. */
export interface ConnectCluster {
  /** The workers' group ID, or null if the operator configured their URL. */
  readonly group: string | null
  /** The worker that responded. */
  readonly address: WorkerAddress
  readonly connectors: readonly ConnectorState[]
}

export interface ConnectWatchDeps {
  readonly client: Client
  /** The names of all groups of workers. */
  readonly groups: () => readonly string[]
  /** Returns the member of a group that has last timed out. */
  readonly lostMember?: (group: string) => LostMember | undefined
  /** Configured URLs. If there are any, no workers are discovered. */
  readonly urls: readonly string[]
  readonly report: (findings: readonly Finding[]) => void
}

/**
 * Tracks the state of all connectors by polling Connect workers. If no worker URLs are configured, the workers are
 * discovered through their Kafka Connect groups.
 */
export class ConnectWatch {
  clusters: readonly ConnectCluster[] = []
  /** The workers that could not be reached. */
  gaps: readonly Gap[] = []
  private readonly deps: ConnectWatchDeps
  private readonly given: readonly WorkerAddress[]
  /** The last known worker addresses of each group, cached because workers advertise no URL during a rebalance. */
  private readonly known = new Map<string, readonly WorkerAddress[]>()
  /** The origin of each group's recent workers, by member ID. */
  private readonly origins = new Map<string, string>()
  /** The origins of the workers that each group had at the last poll. */
  private readonly current = new Map<string, ReadonlySet<string>>()
  private readonly sources = new SourceTopics()
  /** When each failure was first seen, keyed by Connect cluster and then by connector and task. */
  private readonly failures = new Map<string, ReadonlyMap<string, number | null>>()
  private refreshing: Promise<void> | null = null
  private refreshedMs = -Infinity
  private timer: NodeJS.Timeout | null = null

  constructor(deps: ConnectWatchDeps) {
    this.deps = deps
    this.given = deps.urls.map(givenAddress)
  }

  start(): void {
    this.timer ??= setInterval(() => void this.refresh(), EVERY_MS).unref()
  }

  stop(): void {
    if (this.timer !== null) clearInterval(this.timer)
    this.timer = null
  }

  /** Polls the workers. A poll that began before this call is not reused, because its result could be stale. */
  async refresh(): Promise<void> {
    await this.refreshing
    this.refreshing ??= this.readAll().finally(() => (this.refreshing = null))
    return this.refreshing
  }

  /** Polls again if the state is stale. After the first poll, a page waits at most a second for slow workers. */
  async upToDate(): Promise<void> {
    if (performance.now() - this.refreshedMs < FRESH_MS) return
    const refreshing = this.refresh()
    if (this.refreshedMs === -Infinity) return refreshing
    const late = new AbortController()
    await Promise.race([
      refreshing,
      sleep(WAIT_MS, undefined, { signal: late.signal, ref: false }).catch(() => undefined),
    ])
    late.abort()
  }

  /** Sends a change request to a connector's workers, then reads the connector's new state. */
  async change({ address }: ConnectCluster, workerRequest: WorkerRequest): Promise<void> {
    await requestWorker(address, { ...workerRequest, timeoutMs: 30_000 })
    await this.refresh()
  }

  private async readAll(): Promise<void> {
    const gaps: Gap[] = []
    const groups = this.given.length > 0 ? [] : this.deps.groups()
    if (groups.length > MAX_GROUPS) {
      const why = `The console polls at most ${MAX_GROUPS} worker groups. Specify the ones you need: millrace console --connect URL`
      gaps.push({ what: `Connectors of ${groups.length - MAX_GROUPS} groups`, why })
    }
    const targets = [
      ...this.given.map((address) => ({ group: null, addresses: async () => [address] })),
      ...groups.slice(0, MAX_GROUPS).map((group) => ({ group, addresses: () => this.addressesOf(group) })),
    ]
    for (const group of this.known.keys())
      if (!groups.includes(group)) for (const map of [this.known, this.current]) map.delete(group)
    const found = await Promise.all(
      targets.map(({ group, addresses }) =>
        addresses()
          .then((all) => this.readCluster(group, all))
          .catch((error: Error) => {
            const what = `Connectors of ${group === null ? 'a configured URL' : `group ${group}`}`
            gaps.push({ what, why: error.message })
            return null
          }),
      ),
    )
    this.clusters = found.filter((cluster) => cluster !== null)
    this.gaps = gaps
    this.deps.report([...this.findings(groups), ...this.lostWorkers()])
    this.refreshedMs = performance.now()
  }

  private async addressesOf(group: string): Promise<readonly WorkerAddress[]> {
    const found = await discoverWorkers(this.deps.client, group)
    if (found.length > 0) this.known.set(group, found)
    for (const { memberId, url } of found) {
      this.origins.delete(memberId)
      this.origins.set(memberId, url.origin)
    }
    for (const memberId of [...this.origins.keys()].slice(0, -MAX_ORIGINS)) this.origins.delete(memberId)
    this.current.set(group, new Set(found.map(({ url }) => url.origin)))
    return this.known.get(group) ?? []
  }

  /**
   * Reads a Connect cluster's connectors from the first worker that responds, since every worker knows all connectors.
   * Returns null if the group has no workers.
   */
  private async readCluster(group: string | null, addresses: readonly WorkerAddress[]): Promise<ConnectCluster | null> {
    let problem: unknown = null
    for (const address of addresses.slice(0, MAX_ADDRESSES)) {
      try {
        const connectors = parseConnectors(
          await requestWorker(address, { path: '/connectors?expand=status&expand=info' }),
        )
        return { group, address, connectors: await this.sources.complete(address, connectors) }
      } catch (error) {
        problem = error
      }
    }
    if (problem !== null) throw problem as Error
    return null
  }

  /** Returns the findings for workers that have timed out, and have not joined their group again. */
  private lostWorkers(): readonly Finding[] {
    return this.deps.groups().flatMap((group) => {
      const lost = this.deps.lostMember?.(group)
      if (lost === undefined) return []
      const origin = this.origins.get(lost.memberId)
      const isBack = origin !== undefined && this.current.get(group)?.has(origin) === true
      return isBack ? [] : workerLost({ group, worker: origin ?? lost.memberId, atMs: lost.atMs })
    })
  }

  /**
   * Returns the findings for failed connectors and tasks. A Connect cluster that does not respond has no findings, but
   * the failure times of its connectors and tasks are kept for when it responds again.
   */
  private findings(groups: readonly (string | null)[]): readonly Finding[] {
    for (const workers of this.failures.keys())
      if (this.given.length === 0 && !groups.includes(workers)) this.failures.delete(workers)
    return this.clusters.flatMap(({ group, address, connectors }) => {
      const workers = group ?? address.url.origin
      const before = this.failures.get(workers)
      const failures = new Map<string, number | null>()
      this.failures.set(workers, failures)
      return connectors.flatMap(({ name, ...connector }) => {
        const itself = connector.state === 'FAILED' ? [{ id: null, trace: connector.trace }] : []
        return [...itself, ...failedTasks(connector)].map(({ id, trace }) => {
          const key = `${name}/${id}`
          // A failure that already exists at the first poll has no known start time.
          const known = before === undefined ? null : before.get(key)
          const sinceMs = known === undefined ? Date.now() : known
          failures.set(key, sinceMs)
          const task = { connector: name, task: id, error: rootCause(trace ?? '') || 'it reported no error' }
          return taskFailed(sinceMs === null ? task : { ...task, sinceMs })
        })
      })
    })
  }
}
