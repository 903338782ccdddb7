import {
  type BrokerActivity,
  type ClientName,
  countText,
  durationText,
  listText,
  NODE_USER,
  PRODUCE_PHASES,
  SLOW_WAIT_MS,
  speedText,
  sum,
  type Waits,
} from '@millrace/base'
import type { ClusterHealth } from '@millrace/client'
import { brokerWarning, type Finding } from '../finding.ts'
import { clientText, percentText, quotaCommand } from '../text.ts'
import { CAUSES, demotionAdvice } from './health.ts'

/**
 * The minimum period that an activity report must cover. Shorter reports are ignored, because broker startup would
 * dominate their measurements.
 */
const MIN_SPAN_MS = 20_000
/**
 * Slow waits are reported if there are at least `MIN_EVENTS` of them, and they make up at least `MIN_SHARE` of all
 * waits. Event loop stalls need the same count, and must take up `MIN_SHARE` of the elapsed time. A single pause is
 * only logged.
 */
const MIN_EVENTS = 5
const MIN_SHARE = 0.2
const SATURATED = 0.9
/**
 * The number of consecutive fsyncs or event loop stalls that one write may have to wait for. For example, fsyncs of 50
 * ms can explain a write that takes 200 ms.
 */
const WAITS_PER_WRITE = 4
/** A client is blamed for a slow disk or a busy event loop only if its traffic reaches the corresponding rate below. */
const HEAVY_BYTES_PER_SECOND = 5e6
const HEAVY_REQUESTS_PER_SECOND = 500

/** A leader whose writes wait a long time for one of its followers. */
interface SlowLink {
  readonly leader: number
  readonly follower: number
  readonly meanMs: number
}

/**
 * Finds the causes of slow writes. `activities` need not include every broker.
 *
 * A follower with a slow disk or event loop also delays writes on its leaders. So each broker's disk and event loop are
 * checked first, and the network is blamed only for replication delays that remain unexplained.
 */
export function diagnoseSlowWrites(
  activities: readonly BrokerActivity[],
  health: ClusterHealth | null,
): readonly Finding[] {
  return findCauses(activities).flatMap((finding) => {
    const id = Number(finding.subject?.name)
    const { suspect = false, demotion = null } = health?.brokers.find((broker) => broker.id === id) ?? {}
    // The controller has measured the cause, whereas a slow follower is only what remains unexplained here.
    if (suspect || demotion !== null) return finding.kind === 'slow-follower' ? [] : finding
    const isFault = finding.kind === 'slow-follower' || finding.fix === CAUSES.disk.check
    return isFault ? { ...finding, fix: `${finding.fix}${demotionAdvice(id, health)}` } : finding
  })
}

function findCauses(activities: readonly BrokerActivity[]): readonly Finding[] {
  const known = activities.filter(({ spanMs }) => spanMs >= MIN_SPAN_MS)
  // Ignore the measurements of a leader whose event loop stalls, because the stalls make all of its followers look
  // slow.
  let links = known.filter((activity) => !isStalling(activity)).flatMap(slowLinks)
  const findings: Finding[] = []
  for (const activity of known) {
    const waiting = links.filter(({ follower }) => follower === activity.broker)
    const causes = ownCauses(activity, waiting)
    findings.push(...causes)
    if (causes.length > 0) links = links.filter((link) => !waiting.includes(link))
  }
  while (links.length > 0) {
    const broker = commonEnd(links)
    const own = links.filter(({ leader, follower }) => leader === broker || follower === broker)
    const activity = known.find((candidate) => candidate.broker === broker)
    findings.push((activity && likelyCause(activity, own, known)) ?? slowReplication(broker, own, activity))
    links = links.filter((link) => !own.includes(link))
  }
  return findings
}

function isSlow({ count, slow, meanMs }: Waits): boolean {
  return meanMs >= SLOW_WAIT_MS && slow >= Math.max(MIN_EVENTS, MIN_SHARE * count)
}

function isStalling({ eventLoop, spanMs, phases }: BrokerActivity): boolean {
  if (isSlow(phases.event_loop)) return true
  return eventLoop !== null && eventLoop.stalls >= MIN_EVENTS && eventLoop.stalledMs >= MIN_SHARE * spanMs
}

function slowLinks({ broker, followers }: BrokerActivity): readonly SlowLink[] {
  return followers.filter(isSlow).map(({ follower, meanMs }) => ({ leader: broker, follower, meanMs }))
}

/**
 * Checks a broker's metrics for a slow disk or a busy event loop. Event loop stalls inflate the measured fsync times,
 * so a stalling broker needs stronger evidence before its disk is blamed.
 */
function ownCauses(activity: BrokerActivity, waiting: readonly SlowLink[]): readonly Finding[] {
  const { eventLoop, fsyncs, phases, spanMs } = activity
  const isBusy = isStalling(activity) || (eventLoop?.busyMs ?? 0) >= SATURATED * spanMs
  const hasSlowDisk = isStalling(activity)
    ? isSlow(phases.disk) && phases.disk.meanMs > 2 * phases.event_loop.meanMs
    : isSlow(phases.disk) || fsyncs.some(isSlow)
  return [...(hasSlowDisk ? [slowDisk(activity, waiting)] : []), ...(isBusy ? busyEventLoop(activity, waiting) : [])]
}

/**
 * Finds the likely reason why leaders are waiting for a follower. It accepts weaker evidence than `ownCauses`, because
 * the follower's averages can hide a problem that has just begun or ended.
 */
function likelyCause(
  activity: BrokerActivity,
  links: readonly SlowLink[],
  all: readonly BrokerActivity[],
): Finding | undefined {
  const { broker, eventLoop, fsyncs, peakUtilization, phases, spanMs } = activity
  const { stalls = 0, stalledMs = 0 } = eventLoop ?? {}
  const waiting = links.filter(({ follower }) => follower === broker)
  if (waiting.length === 0) return undefined
  const explains = (ms: number): boolean => waiting.every(({ meanMs }) => WAITS_PER_WRITE * ms >= meanMs)
  const hasStalled = stalledMs >= (MIN_SHARE / 2) * spanMs && explains(stalledMs / stalls)
  const { slow: delayed, meanMs: delayMs } = phases.event_loop
  const delaysOwnWrites = delayed >= MIN_EVENTS && waiting.every(({ meanMs }) => 2 * delayMs >= meanMs)
  if (hasStalled || delaysOwnWrites || peakUtilization >= SATURATED) return busyEventLoop(activity, waiting)[0]
  // A disk that stalls for seconds has only a few slow fsyncs, but they take up much of the time.
  const isSuspect = ({ count, slow, meanMs }: Waits): boolean =>
    (slow > 1 && count * meanMs >= MIN_SHARE * spanMs && explains((count * meanMs) / slow)) ||
    explains(meanMs) ||
    slow >= Math.max(MIN_EVENTS, (MIN_SHARE / WAITS_PER_WRITE) * count)
  // A leader starts timing its wait for a follower after its own fsync has finished. An equally slow follower disk
  // would add no wait, so blame that disk only if it is clearly slower than the leader's disk.
  const leaders = all.filter((other) => waiting.some(({ leader }) => leader === other.broker))
  const usual = leaders.flatMap((leader) => leader.fsyncs)
  return fsyncs.some((own) => isSuspect(own) && standsOut(own, usual)) ? slowDisk(activity, waiting) : undefined
}

/**
 * Whether the wait times in `own` are clearly worse than those in `usual`: the mean duration or the fraction of slow
 * waits is more than twice as high.
 */
function standsOut(own: Waits, usual: readonly Waits[]): boolean {
  const total = sum(usual.map(({ count }) => count)) || 1
  const usualMs = sum(usual.map(({ count, meanMs }) => count * meanMs)) / total
  const usualShare = sum(usual.map(({ slow }) => slow)) / total
  return own.meanMs > 2 * usualMs || own.slow > Math.max(MIN_EVENTS, 2 * usualShare * own.count)
}

function slowDisk(activity: BrokerActivity, waiting: readonly SlowLink[]): Finding {
  const { broker, fsyncs, phases } = activity
  const [slowest] = fsyncs.filter(({ count }) => count > 0).toSorted((a, b) => b.meanMs - a.meanMs)
  const heavy = heaviestDiskUser(activity)
  const start = isSlow(phases.disk)
    ? `Writes to broker ${broker} take ${writeTime(activity)}, ${durationText(phases.disk.meanMs)} of them for its disk`
    : `Broker ${broker} has a slow disk`
  const fsync = slowest === undefined ? '' : ` An fsync in ${slowest.directory} takes ${durationText(slowest.meanMs)}.`
  return brokerWarning('slow-disk', broker, {
    message: `${start}${heavy?.clause ?? ''}.${fsync}${waitingText(waiting)}`,
    brief: 'slow disk',
    fix: heavy?.fix ?? CAUSES.disk.check,
  })
}

/**
 * Finds a client that causes at least half of all client disk traffic. Reads of recent records do not count, because
 * they are served from memory.
 */
function heaviestDiskUser({ traffic, spanMs }: BrokerActivity): { clause: string; fix: string } | null {
  const total = sum(traffic.map(({ bytesIn, fileBytesOut }) => bytesIn + fileBytesOut))
  const directions = [
    ['fileBytesOut', 'reads', 'consumer_byte_rate'],
    ['bytesIn', 'writes', 'producer_byte_rate'],
  ] as const
  for (const rows of Map.groupBy(traffic, clientText).values())
    for (const [field, verb, quota] of directions) {
      const [client] = rows
      const bytes = sum(rows.map((row) => row[field]))
      const rate = (1000 * bytes) / spanMs
      if (client === undefined || client.user === NODE_USER) continue
      if (rate < HEAVY_BYTES_PER_SECOND || 2 * bytes < total) continue
      return {
        clause: `, which ${clientText(client)} ${verb} at ${speedText(rate)}`,
        fix: `Limit ${limitText(client, `${quota}=${Math.round(rate / 2e6)}MB`)}`,
      }
    }
  return null
}

/**
 * Reports a busy event loop. Returns nothing for a node embedded in a test, because it shares the test's event loop.
 */
function busyEventLoop(activity: BrokerActivity, waiting: readonly SlowLink[]): readonly Finding[] {
  const { broker, eventLoop, phases, spanMs } = activity
  if (eventLoop === null) return []
  const { busyMs, cpuMs, stalls, stalledMs } = eventLoop
  const stalled =
    stalls === 0 ? '' : `, and was stalled for ${durationText(stalledMs)} of the last ${durationText(spanMs)}`
  const writes = isSlow(phases.event_loop)
    ? ` Writes take ${writeTime(activity)}, ${durationText(phases.event_loop.meanMs)} of them for the event loop.`
    : ''
  const { reason, fix } =
    2 * cpuMs < Math.max(busyMs, stalledMs)
      ? {
          reason: ` The process gets only ${percentText(cpuMs / spanMs)} of a core, so it is blocked or waits for a CPU.`,
          fix: `Check its CPU limit, other processes and swapping. A CPU profile shows blocking calls: millrace debug bundle --node ${broker}`,
        }
      : explainCpuUse(activity)
  const message = `The event loop of broker ${broker} is up to ${percentText(activity.peakUtilization)} busy${stalled}.${writes}${reason}${waitingText(waiting)}`
  return [brokerWarning('event-loop-busy', broker, { message, brief: 'busy event loop', fix })]
}

function explainCpuUse({ broker, clients, spanMs }: BrokerActivity): { reason: string; fix: string } {
  const total = sum(clients.map(({ requests }) => requests))
  const client = clients.find(({ requests, user }) => 2 * requests > total && user !== NODE_USER)
  const rate = Math.round((1000 * (client?.requests ?? 0)) / spanMs)
  if (client === undefined || rate < HEAVY_REQUESTS_PER_SECOND)
    return { reason: '', fix: `Add brokers, or see its work in a CPU profile: millrace debug bundle --node ${broker}` }
  return {
    reason: ` Most requests come from ${clientText(client)}: ${countText(rate)} per second.`,
    fix: `Have it send larger batches, add brokers, or limit ${limitText(client, 'request_percentage=25')}`,
  }
}

/**
 * Returns the broker that appears most often in `links`, as leader or follower. For a single link, it returns the
 * follower.
 */
function commonEnd(links: readonly SlowLink[]): number {
  const ends = [...links.map(({ follower }) => follower), ...links.map(({ leader }) => leader)]
  return [...Map.groupBy(ends, (id) => id)].reduce((most, end) => (end[1].length > most[1].length ? end : most))[0]
}

function slowReplication(broker: number, links: readonly SlowLink[], activity?: BrokerActivity): Finding {
  const waiting = links.filter(({ follower }) => follower === broker)
  const start =
    waiting.length > 0
      ? `Broker ${broker} is a slow follower.${waitingText(waiting)}`
      : `Writes to broker ${broker} wait ${longestWait(links)} for its followers ${listText(links.map(({ follower }) => follower))}.`
  const suspects =
    activity !== undefined
      ? 'Its disks and its event loop do not explain that, which leaves its network.'
      : 'It does not report on its disks and its event loop, so these or its network may be the cause.'
  return brokerWarning('slow-follower', broker, {
    message: `${start} ${suspects}`,
    brief: 'slow replication',
    fix: `Check the latency, packet loss and bandwidth between broker ${broker} and the others.`,
  })
}

/**
 * Suggests a quota for a client. Quotas cannot match an empty client ID, so for such a client the suggested quota
 * applies to the whole user.
 */
function limitText(client: ClientName, setting: string): string {
  const whom = client.clientId === '' ? `all clients of user ${client.user} together` : 'it'
  return `${whom}: ${quotaCommand(client, setting)}`
}

function waitingText(waiting: readonly SlowLink[]): string {
  if (waiting.length === 0) return ''
  const leaders = `${waiting.length === 1 ? 'broker' : 'brokers'} ${listText(waiting.map(({ leader }) => leader))}`
  return ` Writes to ${leaders} wait ${longestWait(waiting)} for it.`
}

function longestWait(links: readonly SlowLink[]): string {
  return durationText(Math.max(...links.map(({ meanMs }) => meanMs)))
}

function writeTime({ phases }: BrokerActivity): string {
  return durationText(sum(PRODUCE_PHASES.map((phase) => (phase === 'quota' ? 0 : phases[phase].meanMs))))
}
