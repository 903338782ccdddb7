import { HEALTH } from '@millrace/base'
import type { Delay, HealthEvidence, PeerEvidence } from '@millrace/rpc'
import type { BrokerHealth, SlownessCause } from './report.ts'

/** A broker that is neither fenced nor shutting down. */
export interface JudgedBroker {
  readonly id: number
  readonly epoch: number
  readonly machine: string
  /** The broker's last report, or null if it has expired. */
  readonly evidence: HealthEvidence | null
}

export interface Verdict extends Omit<BrokerHealth, 'notDemotedBecause'> {
  /** Whether the evidence shows that the broker is healthy now. Without evidence, it is neither well nor a suspect. */
  readonly isWell: boolean
  /** Like `isWell`, but it allows any delay that is too small for a demotion. */
  readonly isTolerable: boolean
}

export interface Judgement {
  readonly overloaded: boolean
  readonly verdicts: readonly Verdict[]
}

interface Testimony extends PeerEvidence {
  readonly witness: JudgedBroker
}

interface Measured extends JudgedBroker, Pick<Verdict, 'delayMs' | 'witnesses'> {
  readonly cause: SlownessCause
  /** Like `delayMs`, but it also counts a single wait and a lone witness. It shows a fault that is just beginning. */
  readonly worstMs: number
  readonly hasWitness: boolean
}

/** Decides which brokers are sick. `docs/internals/health.md` explains the rules. */
export function judge(brokers: readonly JudgedBroker[]): Judgement {
  const testimonies = Map.groupBy(
    brokers.flatMap((witness) => witness.evidence?.peers.map((peer) => ({ ...peer, witness })) ?? []),
    ({ brokerId }) => brokerId,
  )
  const measured = brokers.map((broker) => measure(broker, testimonies.get(broker.id) ?? []))
  const slow = measured.filter(({ delayMs }) => delayMs >= HEALTH.slowMs)
  const overloaded = new Set(slow.map(({ machine }) => machine)).size > 1
  const ranked = measured.filter(({ evidence }) => evidence !== null).toSorted((a, b) => a.worstMs - b.worstMs)
  // Only a lone slow machine is compared with its peers, so one list serves all brokers.
  const slowMachine = overloaded ? undefined : slow[0]?.machine
  const peers = ranked.filter(({ machine }) => machine !== slowMachine)
  const peerDelayMs = peers[peers.length >> 1]?.worstMs ?? 0
  const haveMostReported = peers.length * 2 > measured.filter(({ machine }) => machine !== slowMachine).length
  // If a machine has many more brokers than the others, only some of them are pinged.
  const witnessed = new Set(measured.filter(({ hasWitness }) => hasWitness).map(({ machine }) => machine))
  const verdicts = measured.map((broker): Verdict => {
    const { id, delayMs, worstMs, witnesses } = broker
    const standsOut = haveMostReported && delayMs >= HEALTH.peerRatio * peerDelayMs
    const suspect = delayMs >= HEALTH.slowMs && (overloaded || (standsOut && !isBusiest(broker, peers)))
    // At full load, even the fastest peer has a delay.
    const commonMs = ranked.find(({ machine }) => machine !== broker.machine)?.delayMs ?? 0
    const isKnown = broker.evidence !== null && witnessed.has(broker.machine)
    const isWell = isKnown && worstMs <= HEALTH.slowMs / 2 + commonMs
    const isTolerable = isWell || (isKnown && worstMs < HEALTH.slowMs)
    return { id, suspect, cause: suspect ? broker.cause : null, delayMs, peerDelayMs, witnesses, isWell, isTolerable }
  })
  return { overloaded, verdicts }
}

function measure(broker: JudgedBroker, all: readonly Testimony[]): Measured {
  const { id, epoch, machine, evidence } = broker
  const valid = all.filter(({ witness, brokerEpoch }) => witness.machine !== machine && brokerEpoch === epoch)
  const own = evidence === null ? [] : [evidence.disk, evidence.pauses]
  const seenBy = ({ pings, acks }: Testimony): number => lasting([pings, acks])
  // A lone witness may be the sick one itself, so it needs a second machine or the broker's own measurements.
  const isCorroborated = new Set(valid.map(({ witness }) => witness.machine)).size > 1
  const delayMs = Math.max(lasting(own), isCorroborated ? majority(valid, seenBy) : 0)
  const worstMs = Math.max(
    worst(own),
    majority(valid, ({ pings, acks }) => worst([pings, acks])),
  )
  const witnesses = valid.filter((testimony) => seenBy(testimony) >= HEALTH.slowMs).map(({ witness }) => witness.id)
  if (lasting(own) >= HEALTH.slowMs) witnesses.push(id)
  const cause = causeOf(
    evidence,
    majority(valid, ({ pings }) => worst([pings])),
  )
  return {
    ...broker,
    delayMs,
    worstMs,
    witnesses: witnesses.toSorted((a, b) => a - b),
    cause,
    hasWitness: valid.length > 0,
  }
}

/** A stalled disk can block the process, and a paused process answers no pings. The causes are tried in that order. */
function causeOf(evidence: HealthEvidence | null, pingMs: number): SlownessCause {
  const explains = (delayMs: number): boolean => delayMs >= HEALTH.slowMs / 2
  if (evidence !== null && explains(worst([evidence.disk]))) return 'disk'
  if (evidence !== null && explains(worst([evidence.pauses]))) return 'pauses'
  return explains(pingMs) ? 'network' : 'unknown'
}

/** Returns the highest delay that more than half of the witnessing machines have measured. */
function majority(testimonies: readonly Testimony[], delayOf: (testimony: Testimony) => number): number {
  const machines = [...Map.groupBy(testimonies, ({ witness }) => witness.machine).values()]
  const delays = machines.map((own) => Math.max(...own.map(delayOf))).toSorted((a, b) => b - a)
  return delays[delays.length >> 1] ?? 0
}

/** Whether a broker writes so much more than all others that the load explains its delay, as when it catches up. */
function isBusiest(broker: JudgedBroker, peers: readonly JudgedBroker[]): boolean {
  const rate = rateOf(broker)
  return rate >= HEALTH.busyBytesPerSecond && peers.every((peer) => rate > HEALTH.busyRatio * rateOf(peer))
}

function rateOf({ evidence }: JudgedBroker): number {
  return evidence?.writtenBytesPerSecond ?? 0
}

function lasting(delays: readonly Delay[]): number {
  return Math.max(0, ...delays.map(({ lastingMs }) => lastingMs))
}

function worst(delays: readonly Delay[]): number {
  return Math.max(lasting(delays), ...delays.map(({ recentMs }) => recentMs))
}
