import { type Exposition, gauge } from '@millrace/base'
import type { Controller, HealthReport } from '@millrace/controller'
import { avoidsLeadership, balancerState, type ClusterImage } from '@millrace/metadata'

const CLUSTER = ['cluster_name'] as const

const METRICS = {
  active: gauge('millrace_controller_active', CLUSTER, 'Whether this node is the active controller: 1 or 0.'),
  term: gauge(
    'millrace_controller_term',
    CLUSTER,
    'The term of the controller quorum. Each election begins a new one.',
  ),
  commitIndex: gauge(
    'millrace_controller_commit_index',
    CLUSTER,
    'Index of the last entry of the metadata log that this node knows to be committed.',
  ),
  diskStalled: gauge(
    'millrace_controller_disk_stalled',
    CLUSTER,
    'Whether the disk of the metadata log hangs, is very slow or is full: 1 or 0. Such a node is the active controller only if no other one can be.',
  ),
  voters: gauge(
    'millrace_controller_voters',
    [...CLUSTER, 'state'],
    'Number of voters of the controller quorum that respond to the active controller (online), and of those that do not (offline). Only the active controller reports it.',
  ),
  brokers: gauge(
    'millrace_controller_brokers',
    [...CLUSTER, 'state'],
    'Number of registered brokers that serve clients (active), and of those that do not (fenced). Only the active controller reports it.',
  ),
  demoted: gauge(
    'millrace_controller_broker_demoted',
    [...CLUSTER, 'broker', 'cause'],
    'Whether a broker is demoted or on probation: 1 or 0. The cause is manual, disk, pauses, network, unknown or none. Only the active controller reports it.',
  ),
  slow: gauge(
    'millrace_controller_broker_slow',
    [...CLUSTER, 'broker'],
    'Whether a broker is slow, in absolute terms and compared with its peers: 1 or 0. Only the active controller reports it.',
  ),
  delay: gauge(
    'millrace_controller_broker_delay_seconds',
    [...CLUSTER, 'broker'],
    'The average delay that a broker adds to a write that waits for it. Only the active controller reports it.',
  ),
  overloaded: gauge(
    'millrace_controller_overloaded',
    CLUSTER,
    'Whether several machines are slow, so that a demotion would not help: 1 or 0. Only the active controller reports it.',
  ),
  balancer: gauge(
    'millrace_controller_balancer_state',
    [...CLUSTER, 'state'],
    'The state of automatic balancing (off, balanced, moving, waiting or blocked): 1 for the current one. Only the active controller reports it.',
  ),
  balancerMoves: gauge(
    'millrace_controller_balancer_moves',
    CLUSTER,
    'Number of partitions that automatic balancing is copying. Only the active controller reports it.',
  ),
}

const BALANCER_STATES = ['off', 'balanced', 'moving', 'waiting', 'blocked'] as const

/**
 * A voter that has not responded for this long is treated as offline. The active controller contacts every voter
 * several times a second.
 */
const OFFLINE_AFTER_MS = 5_000

/** Adds the metrics of a controller. */
export function addControllerMetrics(into: Exposition, { active, status, image, health }: Controller): void {
  const cluster = image.clusterId ?? ''
  into.add(METRICS.active, [cluster], active ? 1 : 0)
  into.add(METRICS.term, [cluster], status.term)
  into.add(METRICS.commitIndex, [cluster], status.commitIndex)
  into.add(METRICS.diskStalled, [cluster], status.diskStalled ? 1 : 0)
  if (!active) return
  // Use the most recent fetch time of any voter as the current time. The voters include the active controller, whose
  // own fetch time is always current.
  const nowMs = Math.max(...status.voters.map(({ lastFetchMs }) => lastFetchMs))
  const offline = status.voters.filter(({ lastFetchMs }) => nowMs - lastFetchMs > OFFLINE_AFTER_MS).length
  into.add(METRICS.voters, [cluster, 'online'], status.voters.length - offline)
  into.add(METRICS.voters, [cluster, 'offline'], offline)
  const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length
  into.add(METRICS.brokers, [cluster, 'active'], image.brokers.size - fenced)
  into.add(METRICS.brokers, [cluster, 'fenced'], fenced)
  const balancer = balancerState(image)
  for (const state of BALANCER_STATES)
    into.add(METRICS.balancer, [cluster, state], Number(balancer.status.state === state))
  into.add(METRICS.balancerMoves, [cluster], balancer.moves.size)
  if (health !== null) addHealth(into, image, health)
}

function addHealth(into: Exposition, { clusterId, brokers }: ClusterImage, health: HealthReport): void {
  const cluster = clusterId ?? ''
  into.add(METRICS.overloaded, [cluster], Number(health.overloaded))
  const judged = new Map(health.brokers.map((broker) => [broker.id, broker]))
  for (const [id, broker] of brokers) {
    const demotion = avoidsLeadership(broker) ? broker.demotion : null
    const { suspect = false, delayMs = 0 } = judged.get(id) ?? {}
    into.add(METRICS.demoted, [cluster, String(id), demotion?.cause ?? 'none'], Number(demotion !== null))
    into.add(METRICS.slow, [cluster, String(id)], Number(suspect))
    into.add(METRICS.delay, [cluster, String(id)], delayMs / 1000)
  }
}
