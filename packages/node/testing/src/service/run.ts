// Performs one run: starts a new cluster and the service, executes the run's script (warm-up and fault), writes the
// remaining input, stops the service, and collects the results.
import { isDeepStrictEqual } from 'node:util'
import { MillraceError } from '@millrace/base'
import { startCluster } from '../in-process-cluster.ts'
import { isFree, reservePorts } from '../ports.ts'
import { steadyNow } from '../test-clock.ts'
import type { TestCluster, TestClusterOptions } from '../test-cluster.ts'
import { Commands } from './commands.ts'
import { Deployment, type DeploymentDeps, Stall } from './deployment.ts'
import { Driver } from './driver.ts'
import { Feed } from './feed.ts'
import type { CheckSettings } from './options.ts'
import type { ServiceEvent } from './report.ts'
import type { Result } from './results.ts'
import { type InputRecord, ServiceTopics } from './topics.ts'
import { type TracedEvent, Traffic } from './traffic.ts'

/** The context passed to a run's script. */
export interface RunContext extends DeploymentDeps {
  readonly deployment: Deployment
  readonly feed: Feed
  readonly topics: ServiceTopics
}

/** Thrown when a script cannot inject its fault. If the service stalled, `cause` is the `Stall` error. */
export class NotExercised extends Error {}

export interface RunPlan {
  /** The timestamp of the input records, which is the same in all runs. */
  readonly timestamp: number
  /** The part of the run before the fault. If the service stalls here, the run rejects. */
  readonly warmUp: (context: RunContext) => Promise<void>
  readonly fault?: (context: RunContext) => Promise<void>
  /** Returns whether all expected results are present. If omitted, the run waits until the results stop changing. */
  readonly isComplete?: (results: readonly Result[]) => boolean
}

export interface RecordedEvent extends ServiceEvent {
  /** The records of a Produce request. */
  readonly results: readonly Result[]
}

export interface Recording {
  readonly input: readonly InputRecord[]
  readonly results: readonly Result[]
  /** The committed records of the other topics that the service wrote, such as dead letters. */
  readonly otherRecords: readonly Result[]
  /** The effects that existed before the service started. */
  readonly initialEffects: readonly Result[]
  /** Why the run ended early, if it did. */
  readonly interruption: Stall | NotExercised | null
  readonly events: readonly RecordedEvent[]
  /** What the service's requests have changed, such as `output:invoices`. */
  readonly points: readonly string[]
  /** The points at which the service wrote without `acks=all`. */
  readonly unreplicated: readonly string[]
  /** The time from a fetch of new input to the next request that changed something. */
  readonly workMs: number
  readonly durationMs: number
  readonly log: string
}

/**
 * Broker settings that make groups start and rebalance quickly, and keep clock jumps from deleting records or closing
 * connections.
 */
const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.consumer.assignment.interval.ms': '0',
  'group.consumer.heartbeat.interval.ms': '250',
  'group.consumer.min.heartbeat.interval.ms': '250',
  'group.share.heartbeat.interval.ms': '250',
  'group.share.min.heartbeat.interval.ms': '250',
  'connections.max.idle.ms': '-1',
  'log.retention.ms': '-1',
}
/** How many periods of `settleMs` must pass without a change before a missing result counts as lost. */
const MISSING_RESULT_PERIODS = 5
const CONNECT_MS = 10_000

export async function runService(settings: CheckSettings, plan: RunPlan): Promise<Recording> {
  const { port } = settings
  if (port !== undefined && !(await isFree(port)))
    throw new MillraceError('PORT_TAKEN', `Port ${port} is in use.`, {
      fix: 'Stop the program that listens on it, or use another --port.',
    })
  const reserved = await reservePorts(port === undefined ? 2 : 0)
  let cluster: TestCluster | undefined
  let commands: Commands | undefined
  try {
    const traffic = new Traffic(
      port === undefined ? reserved.ports : [port],
      ({ name, topic, topicId }) =>
        name || topic || (cluster?.node(1).controller?.image.topics.get(topicId)?.name ?? topicId),
    )
    cluster = await startCluster(clusterOptions(settings), traffic)
    commands = new Commands(settings, { broker: cluster.bootstrap.join(), registry: cluster.registry })
    return await record({ settings, cluster, traffic, commands }, plan)
  } finally {
    await Promise.allSettled([commands?.close(), cluster?.close()])
    reserved.release()
  }
}

function clusterOptions({ apply, registry, partitions }: CheckSettings): TestClusterOptions {
  return {
    secured: false,
    timeoutMs: 60_000,
    properties: { ...PROPERTIES, 'num.partitions': String(partitions) },
    ...(apply !== undefined && { apply }),
    ...(registry !== undefined && { registry }),
  }
}

async function record(deps: DeploymentDeps, plan: RunPlan): Promise<Recording> {
  const { settings, cluster, traffic, commands } = deps
  const topics = new ServiceTopics(cluster, settings)
  const input = await topics.prepare(plan.timestamp)
  const deployment = new Deployment(deps)
  const driver = settings.drive === undefined ? null : new Driver(deps, deployment)
  const feed = new Feed({ settings, cluster, traffic, topics, driver }, input)
  const context = { settings, cluster, traffic, commands, topics, feed, deployment }
  // Query a group's offsets so that the offsets topic is created now. Otherwise the service's client would find no
  // coordinator at first, and back off for up to a second.
  await cluster.client.admin.groups.offsets('millrace-service-check')
  await commands.reset()
  // Ignore errors, because the service may not have created its table or file yet.
  const initialEffects = plan.fault === undefined ? await commands.effects().catch(() => []) : []
  deployment.start(1)
  await deployment.until(feed.pendingFetches)
  await plan.warmUp(context)
  const interruption = await finish(context, plan)
  let results: readonly Result[] = []
  if (!(interruption instanceof NotExercised)) {
    await deployment.end(1, 'SIGTERM', 'process')()
    results = [...(await topics.read()), ...(await commands.effects())]
  }
  const events: RecordedEvent[] = []
  for (const { atMs, instance, kind, text, problem, records = [] } of traffic.events.slice())
    events.push({
      atMs,
      instance,
      kind,
      text,
      problem,
      results: await Promise.all(records.map((raw) => topics.decode(raw))),
    })
  const written = traffic.events.flatMap(({ records = [] }) => records.map(({ topic }) => topic))
  return {
    input,
    results,
    otherRecords: await topics.readOthers(written),
    initialEffects,
    interruption,
    events,
    ...observe(traffic.events),
    durationMs: traffic.elapsedMs,
    log: commands.log,
  }
}

async function finish(context: RunContext, { fault, isComplete }: RunPlan): Promise<Recording['interruption']> {
  const { feed } = context
  try {
    await fault?.(context)
    while (feed.hasMore) await feed.writeNext()
    await settle(context, isComplete)
    return null
  } catch (error) {
    if (fault !== undefined && (error instanceof Stall || error instanceof NotExercised)) return error
    throw error
  }
}

/**
 * Waits until the service has committed its input and its results have stopped changing. Complete results are not
 * enough if a duplicate may follow, as from an outbox. Missing results get more time, since a retry may bring them.
 */
async function settle(context: RunContext, isComplete: RunPlan['isComplete']): Promise<void> {
  const { settings, topics, commands, deployment, feed, traffic } = context
  const { settleMs, timeoutMs, guarantee, effects } = settings
  const countsDuplicates = guarantee === 'exactly-once' || effects !== undefined
  // The first run cannot know whether results are missing. It relies on the commits, which a driver's input lacks.
  const missingPeriods = isComplete === undefined && settings.drive === undefined ? 1 : MISSING_RESULT_PERIODS
  const deadlineMs = steadyNow() + timeoutMs + missingPeriods * settleMs
  let previous: readonly string[] | null = null
  for (let quiet = 0; ;) {
    await deployment.until(feed.pendingFetches)
    await deployment.until(feed.pendingCommits)
    // A service without an input topic may still be starting. It may also connect only when it has output.
    if (previous === null) await deployment.within(Math.min(timeoutMs, CONNECT_MS), () => traffic.openConnections > 0)
    // Ignore errors in reading the effects, because the service may keep its database locked while it runs. A lasting
    // error is reported by the final read, after the service has stopped.
    const results = [...(await topics.read()), ...(await commands.effects().catch(() => []))]
    const current = results.map((result) => JSON.stringify(result)).sort()
    quiet = isDeepStrictEqual(current, previous) ? quiet + 1 : 0
    const periods = isComplete?.(results) === true ? Number(countsDuplicates) : missingPeriods
    if (quiet >= periods || steadyNow() > deadlineMs) return
    previous = current
    await deployment.within(settleMs, () => false)
  }
}

/** Finds out where faults can be injected. They come after the first part of the input, so startup does not count. */
function observe(events: readonly TracedEvent[]): Pick<Recording, 'points' | 'unreplicated' | 'workMs'> {
  const second = events.filter(({ kind }) => kind === 'input')[1]
  const later = events.slice(events.findIndex((event) => event === second))
  const working = later.slice(later.findIndex(({ kind }) => kind === 'read'))
  const request = working.find(({ points }) => points !== undefined)
  return {
    points: [...new Set(later.flatMap(({ points = [] }) => points))],
    unreplicated: later.flatMap(({ isUnreplicated, points = [] }) => (isUnreplicated ? points : [])),
    workMs: request === undefined ? 0 : request.atMs - (working[0] as TracedEvent).atMs,
  }
}
