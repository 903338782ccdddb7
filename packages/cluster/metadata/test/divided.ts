import { overrideLimits } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import { expect } from 'vitest'
import { createControllerMachine, createImage, encodeBatch, minInsyncReplicas, neededInSync } from '../src/index.ts'
import type { ControllerMachine, FollowedImage, MetadataRecord, PartitionImage } from '../src/index.ts'
import type { RequestKind, RequestOf } from '../src/index.ts'
import { partitionIdKey, UNASSIGNED } from '../src/image/image.ts'
import { SPLIT_DECISIONS } from '../src/split-decision.ts'
import { allowsUncleanElection } from '../src/configs/settings.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

type Request = RequestOf<RequestKind>

/**
 * The requests that can be interrupted after any part of a split decision. Repeating such a request leads to the same
 * state as an uninterrupted run.
 */
const REPEATABLE: ReadonlySet<RequestKind> = new Set([
  'registerBroker',
  'unregisterBroker',
  'heartbeat',
  'fenceBroker',
  'fenceBrokers',
  'incrementalAlterConfigs',
  'alterConfigs',
  'balanceLeaders',
])
const DIVIDED: ReadonlySet<RequestKind> = new Set([
  ...REPEATABLE,
  'createTopics',
  'createPartitions',
  'deleteTopics',
  'electLeaders',
  'alterPartitions',
  'alterReassignments',
  'quarantine',
  'replaceLeaders',
] as const)

/**
 * Counts how often `compareDivided` has encountered each interesting case, so that a test can assert that all of them
 * were exercised.
 */
export const met = { divided: 0, byRule: 0, exceptions: 0, settled: 0 }

/**
 * An independent copy of the cluster state. It consists of a controller that has just taken over, and a follower that
 * starts from a snapshot and applies that controller's records.
 */
export class Fork {
  readonly follower: FollowedImage = createImage()
  readonly machine: ControllerMachine

  constructor(from: FollowedImage, properties: Properties) {
    this.follower.load(from.index, from.snapshot())
    this.machine = createControllerMachine({ random: new SeededRandom('fork'), properties }, from)
  }

  write(records: readonly MetadataRecord[]): void {
    const index = this.follower.index + 1
    for (const record of records) this.machine.replay(record, index)
    this.follower.apply(index, encodeBatch(records))
  }

  atomic(request: Request): unknown {
    const { records, response } = this.machine.handle(request, 0)
    this.write(records)
    return response
  }

  divided(request: Request, afterPart: (records: readonly MetadataRecord[], isLast: boolean) => void): unknown {
    const parts = this.machine.decide(request)
    for (;;) {
      const step = parts.next()
      const records = step.done === true ? step.value.records : step.value
      this.write(records)
      afterPart(records, step.done === true)
      if (step.done === true) return step.value.response
    }
  }
}

/**
 * Runs a decision twice on copies of the state: once atomically, and once split into parts of `size` partitions. Checks
 * that both runs give the same state and response, and that the state is valid after every part. Also checks that a
 * controller failover after any part leads to the same leaders and replicas.
 */
// oxlint-disable-next-line max-params -- a request and its circumstances.
export function compareDivided(from: FollowedImage, properties: Properties, request: Request, size: number): void {
  if (!DIVIDED.has(request.kind)) return
  using _limits = overrideLimits({ decisionPartitions: size })
  const atomic = new Fork(from, properties)
  const fencesFirst = request.kind === 'registerBroker' || request.kind === 'unregisterBroker'
  const old = fencesFirst ? (request as RequestOf<'unregisterBroker'>).brokerId : -1
  const brokerEpoch = from.brokers.get(old)?.epoch
  if (brokerEpoch !== undefined) atomic.atomic({ kind: 'fenceBroker', brokerId: old, brokerEpoch })
  const response = atomic.atomic(request)

  const fork = new Fork(from, properties)
  fork.write([SPLIT_DECISIONS])
  let exempt: ReadonlySet<string> | null = null
  const checkPart = (records: readonly MetadataRecord[], isLast: boolean): void => {
    if (records.length === 0) return
    for (const { name, value } of records)
      if (name === 'brokersLeave') {
        met.byRule++
        met.exceptions += value.except.length
      }
    checkLegal(fork.follower)
    if (isLast) return
    met.divided++
    if (!REPEATABLE.has(request.kind)) return
    exempt ??= new Set([from, atomic.follower].flatMap((image) => unsettled(image, properties)))
    for (const settlesFirst of [true, false])
      checkTakeover(new Fork(fork.follower, properties), request, { due: atomic.follower, exempt, settlesFirst })
  }
  expect(fork.divided(request, checkPart)).toEqual(response)
  expect(partitionsOf(fork.follower)).toEqual(partitionsOf(atomic.follower))
  expect(partitionsOf(fork.machine.image)).toEqual(partitionsOf(atomic.follower))
  const brokers = ({ follower }: Fork): unknown =>
    [...follower.brokers.values()].map((broker) => ({ ...broker, epoch: 0 }))
  expect(brokers(fork)).toEqual(brokers(atomic))
}

/**
 * Returns the partitions for which a new controller would elect a leader even if no decision was interrupted. This
 * happens if a partition allows unclean elections and an earlier election skipped a quarantined replica.
 */
function unsettled(image: FollowedImage, properties: Properties): readonly string[] {
  const fork = new Fork(image, properties)
  const before = partitionsOf(fork.follower)
  fork.write([SPLIT_DECISIONS])
  fork.atomic({ kind: 'settlePartitions' })
  const changed = before.filter(
    (entry) => fork.follower.partition(entry.topicId, entry.partition)?.leader !== entry.leader,
  )
  expect(
    changed.filter(
      (entry) => fork.follower.partition(entry.topicId, entry.partition)?.lostToEpoch !== entry.leaderEpoch + 1,
    ),
  ).toEqual([])
  const clusterWide = image.configs({ kind: 'broker', name: '' })
  const mayLose = ({ topic }: PartitionImage): boolean =>
    allowsUncleanElection(image.configs({ kind: 'topic', name: topic }), clusterWide, properties)
  expect(changed.filter((entry) => !mayLose(entry))).toEqual([])
  return changed.map(partitionIdKey)
}

function checkTakeover(
  next: Fork,
  request: Request,
  { due, exempt, settlesFirst }: { due: FollowedImage; exempt: ReadonlySet<string>; settlesFirst: boolean },
): void {
  const settle = (): void => void (met.settled += next.divided({ kind: 'settlePartitions' }, () => {}) as number)
  const repeat = (): void => void next.divided(request, () => {})
  for (const decide of settlesFirst ? [settle, repeat] : [repeat, settle]) {
    decide()
    checkLegal(next.follower)
  }
  // Compare only the essential fields, because the new controller may briefly re-elect a departing broker. That raises
  // the epochs, gives blank replicas a directory, and may drop other departing brokers from the ELR.
  const expected = partitionsOf(due)
  const essence = (partition: PartitionImage, at: number): unknown => {
    if (exempt.has(partitionIdKey(partition))) return null
    // Skip a partition that had an unclean election during a reassignment. Any further decision completes that
    // reassignment, so the run with a failover may have completed it while the atomic run has not.
    const { removingReplicas = [], leaderRecovery: dueRecovery } = expected[at] ?? {}
    if (removingReplicas.length > 0 && dueRecovery === 'recovering') return null
    const { leader, isr, elr, replicas, lastKnownElr, leaderRecovery, lostToEpoch, staleLeaderEpoch } = partition
    const directories = partition.directories.filter((_, replica) => expected[at]?.directories[replica] !== UNASSIGNED)
    const history = { leaderRecovery, hasLost: lostToEpoch > 0, isSuspect: staleLeaderEpoch > 0 }
    const isTogether = request.kind === 'fenceBrokers' && leader === -1
    const isSafe = elr.every((id) => expected[at]?.elr.includes(id))
    const candidates = isTogether ? { isSafe, isEmpty: elr.length === 0 } : { elr, lastKnownElr }
    return { leader, isr, replicas, directories, ...candidates, ...history }
  }
  expect(partitionsOf(next.follower).map(essence)).toEqual(expected.map(essence))
}

function checkLegal(image: FollowedImage): void {
  const illegal = partitionsOf(image).filter((partition) => {
    const { isr, elr, leader, replicas, directories } = partition
    const mayBeInSync = (id: number): boolean => {
      const broker = image.brokers.get(id)
      const isOnline = broker?.directories.includes(directories[replicas.indexOf(id)] as string) === true
      return isOnline && !broker.fenced && !broker.shuttingDown
    }
    const isEnough = isr.length >= neededInSync(partition, minInsyncReplicas(image, partition.topic))
    const isLed = leader === -1 ? isr.length === 0 : isr.includes(leader)
    return !isr.every(mayBeInSync) || !isLed || (isEnough && elr.length > 0)
  })
  expect(illegal).toEqual([])
}

export function partitionsOf({ topics }: Pick<FollowedImage, 'topics'>): readonly PartitionImage[] {
  return [...topics.values()].flatMap(({ partitions }) => [...partitions])
}
