import {
  formatAddress,
  ErrorCode,
  Exposition,
  EXPOSITION_TYPE,
  gauge,
  type InvalidRecordsReport,
  type ListenerCertificate,
  OFFSETS_TOPIC,
  type MetricFamily,
  addBuildInfo,
  type Standby,
  standbyLookup,
} from '@millrace/base'
import { type Broker, findHttpEndpoint } from '@millrace/broker'
import type { Controller } from '@millrace/controller'
import type { GroupView } from '@millrace/groups'
import type { KafkaServer } from '@millrace/kafka-api'
import type { Reachability } from '@millrace/rpc'
import type { DirectoryMarks } from '../directory-marks.ts'
import { describeUnreachable } from '../reachability/reachability-check.ts'
import { MISSING_AUTHORIZER, missesAuthorizer } from '../security/missing-authorizer.ts'
import { addBrokerMetrics } from './broker-metrics.ts'
import { addControllerMetrics } from './controller-metrics.ts'
import { groupDetail, groupRebalances, groupSummary, isoTime } from './group-views.ts'
import type { NodeCopies } from '@millrace/migration'
import { addProcessMetrics } from './process-metrics.ts'
import { addRequestMetrics } from './request-metrics.ts'
import { neededNodes, partitionStopBlockers, quorumStopBlockers } from './stop-blockers.ts'
import { addTrafficMetrics } from './traffic-metrics.ts'
import { controllerWarnings, type Health, type HealthReason, type Readiness } from './health.ts'

/** The parts of a node that the HTTP endpoint reports on. A node has a broker, a controller or both. */
export interface Roles {
  readonly nodeId: number
  readonly broker: Broker | null
  readonly controller: Controller | null
  /** The Kafka API server, or null on a controller-only node. */
  readonly kafka: KafkaServer | null
  readonly services: {
    readonly problems: readonly HealthReason[]
    readonly recoveryProblem: string | null
    readonly migration: NodeCopies | null
    readonly scheduler: { retries(): readonly object[] } | null
    readonly validator: { report(): InvalidRecordsReport } | null
    metrics(into: Exposition): void
  }
  /** Returns the certificates of the node's TLS listeners. */
  readonly certificates: () => readonly ListenerCertificate[]
  readonly directories: Pick<DirectoryMarks, 'all' | 'clusterId'>
  /** Whether other nodes can connect to this one, or null if that is not known yet. */
  readonly reachability: Reachability | null
}

export interface HttpResponse {
  readonly status: number
  readonly type: string
  readonly body: Iterable<string>
  readonly headers?: Readonly<Record<string, string>>
}

const ENDPOINTS = ['/livez', '/readyz', '/metrics']
const GROUP_ENDPOINTS = ['/groups', '/groups/NAME', '/groups/NAME/rebalances', '/groups/NAME/deliveries']
const NO_AUTHORIZER: HealthReason = { reason: 'no-authorizer', message: MISSING_AUTHORIZER }
const JSON_TYPE = 'application/json; charset=utf-8'

/** Handles a GET request for any path. */
export async function route(roles: Roles, health: Health, path: string): Promise<HttpResponse> {
  const { nodeId, broker } = roles
  // Kubernetes restarts a node that fails the liveness probe. A restart would not help if a disk or another node has
  // failed, so check only that the process is alive.
  if (path === '/livez') return json(200, { alive: true, phase: broker?.status().phase ?? 'running' })
  if (path === '/readyz') {
    const readiness = await checkReadiness(roles, health)
    return json(readiness.ready ? 200 : 503, readiness)
  }
  if (path === '/needed-nodes') return json(200, neededNodes(broker?.context.image, roles.controller))
  if (path === '/metrics') return { status: 200, type: EXPOSITION_TYPE, body: await collectMetrics(roles) }
  if (path === '/') return json(200, { node: nodeId, endpoints: listEndpoints(broker) })
  if (broker === null) return unknownPath(path, broker)
  if (path === '/activity' && roles.kafka !== null)
    return json(200, { ...roles.kafka.activity.describe(), budgets: broker.stateReports() })
  if (path === '/invalid-records') return json(200, roles.services.validator?.report() ?? {})
  if (path === '/retries') return json(200, { retries: roles.services.scheduler?.retries() ?? [] })
  return path === '/migration' ? json(200, roles.services.migration ?? {}) : groupsResponse(broker, path)
}

async function checkReadiness(roles: Roles, health: Health): Promise<Readiness> {
  const { nodeId, broker, controller, services, reachability } = roles
  const standbysOf = standbyLookup(
    broker === null
      ? []
      : await new Promise<readonly Standby[]>((done) => broker.standbys.find(health.leaderTimeoutMs, done)),
  )
  const readiness =
    broker === null
      ? health.controllerReadiness((controller as Controller).status, (controller as Controller).image)
      : health.readiness(broker.status(), broker.context.image, standbysOf)
  const ofController = controller === null ? [] : controllerWarnings(controller.status)
  // The node stays ready, because its DNS name may exist only while it is.
  const ofNetwork: readonly HealthReason[] =
    reachability?.isUnreachable === true ? [{ reason: 'unreachable', message: describeUnreachable(reachability) }] : []
  const serviceProblems = broker === null ? [] : services.problems
  // While all disks are full, no replica can catch up, and an upgrade may be the repair.
  const isWritable = readiness.ready && broker?.status().directories.some(({ state }) => state !== 'full') === true
  const stopBlockers = [
    ...(broker === null || !isWritable ? [] : partitionStopBlockers(nodeId, broker.context.image, standbysOf)),
    ...(controller === null ? [] : quorumStopBlockers(nodeId, controller.status)),
  ]
  const refusals: readonly HealthReason[] = [
    ...(broker !== null && missesAuthorizer(broker.context) ? [NO_AUTHORIZER] : []),
    ...(services.recoveryProblem === null ? [] : [{ reason: 'starting', message: services.recoveryProblem } as const]),
  ]
  return {
    ...readiness,
    ...(refusals.length > 0 && { ready: false, reasons: [...refusals, ...readiness.reasons] }),
    warnings: [...readiness.warnings, ...ofController, ...ofNetwork, ...serviceProblems],
    ...(stopBlockers.length > 0 && { stopBlockers }),
  }
}

const CERTIFICATE_END = gauge(
  'millrace_certificate_end_timestamp_seconds',
  ['listener'],
  'Expiry time of the certificate of a listener, in seconds since the Unix epoch.',
)

const UNREACHABLE = gauge(
  'millrace_node_unreachable',
  [],
  '1 if most other nodes cannot connect to this node, and 0 if they can. Absent until one of them has tried.',
)

const CLUSTER_INFO = gauge('millrace_cluster_info', ['cluster_name'], 'Always 1, once the node belongs to a cluster.')
const DIRECTORY_INFO = gauge(
  'millrace_directory_info',
  ['directory', 'directory_id'],
  'Always 1. A directory gets a new ID when the node finds it empty.',
)

/** Adds the IDs that are stored in the node's directories. */
function addIdentity(into: Exposition, { all, clusterId }: Roles['directories']): void {
  if (clusterId !== null) into.add(CLUSTER_INFO, [clusterId], 1)
  for (const { path, directoryId, failure } of all)
    if (failure === null) into.add(DIRECTORY_INFO, [path, directoryId], 1)
}

async function collectMetrics(roles: Roles): Promise<Iterable<string>> {
  const { broker, controller, kafka, services, certificates } = roles
  const into = new Exposition()
  if (broker !== null) await addBrokerMetrics(into, broker, kafka?.traffic.rejections.beforeAppend ?? 0)
  if (kafka !== null) {
    addQuotaMetrics(into, kafka)
    addRequestMetrics(into, kafka.traffic.latencies)
    await addTrafficMetrics(into, kafka.traffic)
  }
  if (controller !== null) addControllerMetrics(into, controller)
  services.metrics(into)
  for (const { listener, endMs } of certificates()) into.add(CERTIFICATE_END, [listener], endMs / 1000)
  if (roles.reachability !== null) into.add(UNREACHABLE, [], Number(roles.reachability.isUnreachable))
  await addProcessMetrics(into)
  addBuildInfo(into)
  addIdentity(into, roles.directories)
  return into.texts()
}

function groupsResponse(broker: Broker, path: string): HttpResponse {
  const [first, name, what, ...rest] = path.split('/').slice(1)
  if (first !== 'groups' || rest.length > 0 || ![undefined, 'rebalances', 'deliveries'].includes(what))
    return unknownPath(path, broker)
  if (name === undefined) return json(200, listGroups(broker))
  const groupId = tryDecode(name)
  if (groupId === null)
    return problem(400, 'BAD_PATH', `"${name}" is not a valid group name: write a percent sign as %25.`)
  if (what === 'deliveries') return json(200, { deliveries: broker.context.sharePartitions.deliveries(groupId) })
  // Do not ask the coordinator if `__consumer_offsets` is missing, because that would needlessly create the topic.
  if (broker.context.image.topicByName(OFFSETS_TOPIC) === null && broker.status().serving)
    return problem(404, 'GROUP_ID_NOT_FOUND', `There is no group "${groupId}": this cluster has no groups yet.`)
  const view = broker.context.groups.view(groupId)
  if (typeof view === 'number') return refusal(broker, groupId, view)
  return json(
    200,
    what === undefined
      ? describeGroup(broker, view)
      : groupRebalances(view, broker.lags.of(view), broker.context.image),
  )
}

/** An error as JSON: its code, a message, and details that help to correct the request. */
export function problem(status: number, error: string, message: string, more: object = {}): HttpResponse {
  return json(status, { error, message, ...more })
}

function json(status: number, value: object): HttpResponse {
  return { status, type: JSON_TYPE, body: [`${JSON.stringify(value, null, 2)}\n`] }
}

function unknownPath(path: string, broker: Broker | null): HttpResponse {
  const why = broker === null && path.startsWith('/groups') ? ' This node is only a controller: ask a broker.' : ''
  return problem(404, 'NO_SUCH_PATH', `There is no endpoint ${path}.${why}`, { endpoints: listEndpoints(broker) })
}

/** Lists the available paths. Some, such as those for groups, exist only on brokers. */
function listEndpoints(broker: Broker | null): readonly string[] {
  return broker === null
    ? ENDPOINTS
    : [...ENDPOINTS, ...GROUP_ENDPOINTS, '/retries', '/migration', '/activity', '/invalid-records']
}

function listGroups(broker: Broker): object {
  const { config, image } = broker.context
  return {
    node: config.nodeId,
    surveyedAt: isoTime(broker.lags.scannedMs),
    groups: Array.from(broker.lags.all(), groupSummary),
    unmonitored: broker.lags.unmonitored,
    unloadedPartitions: broker.stateReports().find(({ kind }) => kind === 'groups')?.unloadedPartitions.length ?? 0,
    otherNodes: [...image.brokers.values()]
      .filter(({ id, fenced }) => id !== config.nodeId && !fenced)
      .map(({ id }) => ({ node: id, url: nodeUrl(broker, id) })),
  }
}

function describeGroup(broker: Broker, view: GroupView): object {
  const detail = groupDetail(broker.lags.of(view), view.describeMembers())
  const { config, world } = broker.context
  const nowMs = world.clock.earliestMs?.() ?? world.clock.wallMs()
  const idleMs = view.idleSinceMs === null ? null : Math.max(0, nowMs - view.idleSinceMs)
  const omitted = broker.lags.isMonitored(view.groupId) ? {} : { unmonitored: true }
  return { node: config.nodeId, surveyedAt: isoTime(broker.lags.scannedMs), idleMs, ...omitted, ...detail }
}

/** The URL of another node's HTTP endpoint; null if it has none. */
function nodeUrl(broker: Broker, nodeId: number): string | null {
  const other = broker.context.image.brokers.get(nodeId)
  const endpoint = other === undefined ? undefined : findHttpEndpoint(other)
  if (endpoint === undefined) return null
  const scheme = endpoint.securityProtocol.endsWith('SSL') ? 'https' : 'http'
  return `${scheme}://${formatAddress(endpoint)}`
}

function refusal(broker: Broker, groupId: string, error: ErrorCode): HttpResponse {
  if (error === ErrorCode.GROUP_ID_NOT_FOUND)
    return problem(
      404,
      'GROUP_ID_NOT_FOUND',
      `There is no group "${groupId}", of which this node would be the coordinator.`,
    )
  if (error === ErrorCode.NOT_COORDINATOR) return notCoordinatorResponse(broker, groupId)
  const loading = error === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  const why = loading ? 'Its coordinator is still loading.' : 'It has no coordinator now.'
  const name = loading ? 'COORDINATOR_LOAD_IN_PROGRESS' : 'COORDINATOR_NOT_AVAILABLE'
  const answer = problem(503, name, `The group "${groupId}" is not available. ${why} Try again in a second.`)
  return { ...answer, headers: { 'retry-after': '1' } }
}

function notCoordinatorResponse(broker: Broker, groupId: string): HttpResponse {
  const node = broker.context.groups.coordinatorPartition(groupId)?.leader ?? -1
  const url = nodeUrl(broker, node)
  const where = url === null ? 'which has no HTTP endpoint (http.listener)' : `with the endpoint ${url}`
  const detail = node === -1 ? 'It has no coordinator now.' : `Its coordinator is node ${node}, ${where}.`
  const coordinator = node === -1 ? null : { node, url }
  return problem(404, 'NOT_COORDINATOR', `This node is not the coordinator of group "${groupId}". ${detail}`, {
    coordinator,
  })
}

function tryDecode(name: string): string | null {
  try {
    // URLs drop the segments `.` and `..`, so clients append a semicolon to such a name.
    return decodeURIComponent(name).replace(/^(\.\.?;*);$/, '$1')
  } catch {
    return null
  }
}

const THROTTLED: MetricFamily = {
  name: 'millrace_quota_throttled_seconds_total',
  type: 'counter',
  help: 'Time for which clients were throttled by a quota. An empty user or client_id means that the quota is shared by all.',
  labels: ['quota', 'user', 'client_id'],
}
const CONNECTIONS = gauge('millrace_broker_connections', ['listener'], 'Number of client connections.')

const REFUSED: MetricFamily = {
  name: 'millrace_broker_refused_connections_total',
  type: 'counter',
  help: 'Client connections that were rejected because of a limit, since the broker started.',
  labels: ['limit'],
}

/** Adds the metrics for throttled clients and connection counts. */
function addQuotaMetrics(into: Exposition, { clientQuotas, connectionQuotas }: KafkaServer): void {
  for (const { quota, meter } of clientQuotas.throttled())
    into.add(THROTTLED, [quota, meter.user ?? '', meter.clientId ?? ''], meter.throttledMs / 1000)
  for (const [listener, { count }] of connectionQuotas.listeners) into.add(CONNECTIONS, [listener], count)
  for (const [limit, count] of connectionQuotas.refused) into.add(REFUSED, [limit], count)
}
