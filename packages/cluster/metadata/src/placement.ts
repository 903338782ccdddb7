import { ErrorCode, type Random } from '@millrace/base'
import type { BrokerImage } from './image.ts'
import type { MachineContext } from './machine.ts'
import { Rejected } from './outcome.ts'
import { isActive, takesReplicas } from './partition-decider.ts'
import { isCordoned } from './settings.ts'
import type { ImageState } from './state.ts'

interface PlacementRequest {
  readonly count: number
  readonly factor: number
  /** The replicas of the topic's existing partitions. */
  readonly existing: readonly (readonly number[])[]
}

/**
 * Chooses the replicas of new partitions. As in Kafka all registered brokers are candidates, so that topics can be created while a broker
 * is stopped. Active brokers lead; a fenced one, or one that shuts down, gets a replica only if there are too few others, and copies the
 * records when it is back. A cordoned broker gets none.
 */
export function placeReplicas(
  { state, config }: MachineContext,
  request: PlacementRequest,
): readonly (readonly number[])[] {
  if (request.factor < 1)
    throw new Rejected(
      ErrorCode.INVALID_REPLICATION_FACTOR,
      `the replication factor must be at least 1, or -1 for the default, not ${request.factor}`,
    )
  const brokers = [...state.brokers.values()].filter(({ id }) => !isCordoned(state, id))
  if (brokers.length < request.factor) {
    const cordoned = state.brokers.size - brokers.length
    const others = cordoned === 0 ? '' : `; ${cordoned} more take no new partitions (cordoned.log.dirs)`
    throw new Rejected(
      ErrorCode.INVALID_REPLICATION_FACTOR,
      `the replication factor ${request.factor} is larger than the number of registered brokers, ${brokers.length}${others}`,
    )
  }
  if (!brokers.some(isActive))
    throw new Rejected(
      ErrorCode.INVALID_REPLICATION_FACTOR,
      'no broker can lead a new partition: all brokers are stopped or shutting down',
    )
  const placement = new Placement(state, brokers, config.random)
  for (const replicas of request.existing) placement.count(replicas)
  return Array.from({ length: request.count }, () => placement.next(request.factor))
}

/** Checks the replicas that a client assigned. Throws `Rejected` if one partition cannot be created like this. */
export function checkedAssignments(
  state: ImageState,
  assignments: readonly (readonly number[])[],
  factor: number,
): readonly (readonly number[])[] {
  for (const [at, replicas] of assignments.entries()) {
    const problem = assignmentProblem(state, replicas, factor)
    if (problem !== null)
      throw new Rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `replica assignment ${at}: ${problem}`)
  }
  return assignments
}

function assignmentProblem(state: ImageState, replicas: readonly number[], factor: number): string | null {
  if (replicas.length === 0) return 'it names no broker'
  if (new Set(replicas).size !== replicas.length) return 'it names a broker twice'
  if (replicas.length !== factor) return `it has ${replicas.length} replicas, but the other partitions have ${factor}`
  const unknown = replicas.find((id) => !state.brokers.has(id))
  if (unknown !== undefined) return `broker ${unknown} is not registered`
  const alive = replicas.some((id) => {
    const broker = state.brokers.get(id)
    return broker !== undefined && isActive(broker)
  })
  return alive ? null : 'all its brokers are stopped or shutting down'
}

/**
 * Chooses brokers for the replicas of one topic, by these rules in this order:
 * - Active brokers with room on their disks come first, then active ones with full disks, then inactive ones, which never lead.
 * - Replicas of a partition are in different racks if possible. A broker without a rack counts as a rack of its own.
 * - The topic's leaders, and then its replicas, are distributed evenly over the brokers.
 * - Then the broker with the fewest leaders or replicas in the whole cluster is chosen, and finally a random one.
 */
class Placement {
  private readonly random: Random
  private readonly candidates: readonly Candidate[]

  constructor(state: ImageState, brokers: readonly BrokerImage[], random: Random) {
    this.random = random
    this.candidates = brokers.map((broker) => ({
      id: broker.id,
      rack: broker.rack ?? `\0${broker.id}`,
      fitness: fitnessOf(broker),
      leaders: 0,
      replicas: 0,
      clusterLeaders: state.replicas.preferredOn(broker.id),
      clusterReplicas: state.replicas.replicasOn(broker.id),
    }))
  }

  /** Counts the replicas of an existing partition. */
  count(replicas: readonly number[]): void {
    for (const [at, id] of replicas.entries()) {
      const candidate = this.candidates.find((one) => one.id === id)
      if (candidate === undefined) continue
      candidate.replicas++
      if (at === 0) candidate.leaders++
    }
  }

  /**
   * The replicas of the next partition, the preferred leader first. There must be at least `replicationFactor` brokers, one of them active.
   */
  next(replicationFactor: number): readonly number[] {
    const leader = this.best(fittest(this.candidates), leaderScore)
    leader.leaders++
    leader.clusterLeaders++
    const chosen = [leader]
    while (chosen.length < replicationFactor) chosen.push(this.best(this.others(chosen), followerScore))
    for (const one of chosen) {
      one.replicas++
      one.clusterReplicas++
    }
    return chosen.map((one) => one.id)
  }

  /** The best candidates that are not chosen yet: those in the racks with the fewest replicas of this partition. */
  private others(chosen: readonly Candidate[]): readonly Candidate[] {
    const shared = (one: Candidate): number => chosen.filter(({ rack }) => rack === one.rack).length
    const rest = fittest(this.candidates.filter((one) => !chosen.includes(one)))
    const least = Math.min(...rest.map(shared))
    return rest.filter((one) => shared(one) === least)
  }

  private best(among: readonly Candidate[], score: (one: Candidate) => readonly number[]): Candidate {
    let best: Candidate[] = []
    let bestScore: readonly number[] = []
    for (const one of among) {
      const mine = score(one)
      const order = best.length === 0 ? -1 : compare(mine, bestScore)
      if (order < 0) {
        best = [one]
        bestScore = mine
      } else if (order === 0) best.push(one)
    }
    return best[best.length === 1 ? 0 : this.random.below(best.length)] as Candidate
  }
}

/** 2: active, with room for new replicas. 1: active. 0: neither. */
function fitnessOf(broker: BrokerImage): number {
  if (!isActive(broker)) return 0
  return takesReplicas(broker) ? 2 : 1
}

function fittest(among: readonly Candidate[]): readonly Candidate[] {
  const most = Math.max(...among.map(({ fitness }) => fitness))
  return among.filter(({ fitness }) => fitness === most)
}

interface Candidate {
  readonly id: number
  readonly rack: string
  readonly fitness: number
  leaders: number
  replicas: number
  clusterLeaders: number
  clusterReplicas: number
}

function leaderScore(one: Candidate): readonly number[] {
  return [one.leaders, one.clusterLeaders, one.replicas, one.clusterReplicas]
}

function followerScore(one: Candidate): readonly number[] {
  return [one.replicas, one.clusterReplicas]
}

function compare(a: readonly number[], b: readonly number[]): number {
  for (let i = 0; i < a.length; i++) {
    const difference = (a[i] as number) - (b[i] as number)
    if (difference !== 0) return difference
  }
  return 0
}
