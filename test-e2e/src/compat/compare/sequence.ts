import { seededRandom } from '../../harness/cluster/chance.ts'
import type { Action, Choice, Chosen } from './action.ts'
import { ADMIN } from './actions/admin.ts'
import { CLASSIC_GROUP } from './actions/classic-group.ts'
import { CONSUMER_GROUP } from './actions/consumer-group.ts'
import { FAILOVER } from './actions/failover.ts'
import { OFFSETS } from './actions/offsets.ts'
import { TRANSACTIONS } from './actions/transactions.ts'

export const ACTIONS: Readonly<Record<string, Action>> = {
  ...CLASSIC_GROUP,
  ...CONSUMER_GROUP,
  ...OFFSETS,
  ...TRANSACTIONS,
  ...ADMIN,
  ...FAILOVER,
}

/** A request of a sequence. */
export interface Step {
  readonly action: string
  readonly chosen: Chosen
}

/**
 * The relative frequencies of the actions in each kind of sequence. `groups` has three variants: classic, KIP-848, and
 * both protocols mixed.
 */
const WEIGHTS = {
  groups: [
    { join: 8, sync: 6, heartbeat: 2, leave: 2, commit: 2, fetchOffsets: 1, describeGroup: 2, listGroups: 1 },
    {
      consumerJoin: 4,
      consumerReport: 8,
      consumerResubscribe: 1,
      consumerLeave: 2,
      commit: 2,
      describeConsumerGroup: 2,
      listGroups: 1,
    },
    {
      join: 5,
      sync: 4,
      heartbeat: 1,
      leave: 2,
      consumerJoin: 3,
      consumerReport: 5,
      consumerLeave: 2,
      commit: 1,
      describeGroup: 1,
      describeConsumerGroup: 1,
    },
  ],
  offsets: [
    {
      commit: 8,
      fetchOffsets: 8,
      deleteOffsets: 2,
      replaceTopic: 2,
      consumerJoin: 1,
      consumerReport: 2,
      deleteGroup: 1,
    },
    {
      commit: 6,
      fetchOffsets: 6,
      deleteOffsets: 2,
      replaceTopic: 1,
      initProducer: 1,
      commitOffsetsInTransaction: 4,
      endTransaction: 2,
    },
  ],
  transactions: [
    {
      initProducer: 3,
      addPartitions: 3,
      produce: 8,
      endTransaction: 7,
      commitOffsetsInTransaction: 2,
      timeOut: 0.3,
      readEnds: 2,
      describeTransaction: 2,
      fetchOffsets: 1,
    },
    {
      initProducer: 2,
      produce: 6,
      endTransaction: 5,
      replaceTopic: 0.7,
      readEnds: 2,
      describeTransaction: 1,
      describeProducers: 1,
    },
  ],
  admin: [
    {
      join: 3,
      sync: 2,
      leave: 1,
      consumerJoin: 2,
      consumerReport: 2,
      consumerLeave: 1,
      commit: 1,
      describeGroup: 3,
      describeConsumerGroup: 3,
      listGroups: 3,
      deleteGroup: 2,
      fetchOffsets: 1,
    },
    {
      initProducer: 2,
      produce: 4,
      addPartitions: 1,
      endTransaction: 3,
      describeTransaction: 3,
      listTransactions: 3,
      describeProducers: 4,
      replaceTopic: 0.5,
    },
  ],
} as const satisfies Readonly<Record<string, readonly Readonly<Record<string, number>>[]>>

export type Kind = keyof typeof WEIGHTS
export const KINDS = Object.keys(WEIGHTS) as Kind[]

const FAILOVERS = { moveCoordinators: 2 }

export interface SequenceOptions {
  readonly length: number
  /** Whether the sequence includes coordinator failovers. */
  readonly failsOver: boolean
}

export function drawSequence(kind: Kind, seed: number, { length, failsOver }: SequenceOptions): readonly Step[] {
  const chance = seededRandom(seed)
  const one = <T>(all: readonly T[]): T => all[Math.floor(chance() * all.length)] as T
  const drawn = one<Readonly<Record<string, number>>>(WEIGHTS[kind])
  const weights = Object.entries(failsOver ? { ...drawn, ...FAILOVERS } : drawn)
  const sum = weights.reduce((total, [, weight]) => total + weight, 0)
  return Array.from({ length }, () => {
    let at = chance() * sum
    const [name = ''] = weights.find(([, weight]) => (at -= weight) < 0) ?? weights[0] ?? []
    const { choices } = ACTIONS[name] as Action
    return { action: name, chosen: Object.fromEntries(Object.entries(choices).map(([key, all]) => [key, one(all)])) }
  })
}

/** A step as one readable line, which `parseStep` reads. */
export function stepText({ action, chosen }: Step): string {
  return [action, ...Object.entries(chosen).map(([key, choice]) => `${key}=${JSON.stringify(choice)}`)].join(' ')
}

export function parseStep(text: string): Step {
  const [action = '', ...rest] = text.split(/ (?=\w+=)/)
  const chosen = rest.map((pair): [string, Choice] => {
    const at = pair.indexOf('=')
    return [pair.slice(0, at), JSON.parse(pair.slice(at + 1)) as Choice]
  })
  return { action, chosen: Object.fromEntries(chosen) }
}
