import { type CommonEvents, commonEvents, type InstrumentationEvent } from '../events.ts'
import type { TopicOffsets } from '../types.ts'

const OWN_EVENTS = {
  HEARTBEAT: 'consumer.heartbeat',
  COMMIT_OFFSETS: 'consumer.commit_offsets',
  GROUP_JOIN: 'consumer.group_join',
  FETCH: 'consumer.fetch',
  FETCH_START: 'consumer.fetch_start',
  START_BATCH_PROCESS: 'consumer.start_batch_process',
  END_BATCH_PROCESS: 'consumer.end_batch_process',
  STOP: 'consumer.stop',
  CRASH: 'consumer.crash',
  REBALANCING: 'consumer.rebalancing',
  RECEIVED_UNSUBSCRIBED_TOPICS: 'consumer.received_unsubscribed_topics',
} as const

export type ConsumerEvents = {
  -readonly [Key in keyof typeof OWN_EVENTS]: (typeof OWN_EVENTS)[Key]
} & CommonEvents<'consumer'>

export const EVENTS: ConsumerEvents = { ...OWN_EVENTS, ...commonEvents('consumer') }

/** Partitions by topic. */
export type IMemberAssignment = Record<string, number[]>

type Member = { groupId: string; memberId: string }
type Generation = Member & { groupGenerationId: number }
type Timed = { duration: number }

export type IBatchProcessEvent = Record<'partition' | 'batchSize', number> &
  Record<'topic' | 'highWatermark' | 'offsetLag' | 'offsetLagLow' | 'firstOffset' | 'lastOffset', string>

export type ConsumerHeartbeatEvent = InstrumentationEvent<Generation>
export type ConsumerCommitOffsetsEvent = InstrumentationEvent<Generation & { topics: TopicOffsets[] }>
export type ConsumerGroupJoinEvent = InstrumentationEvent<
  Member & Timed & { leaderId: string; isLeader: boolean; groupProtocol: string; memberAssignment: IMemberAssignment }
>
export type ConsumerFetchStartEvent = InstrumentationEvent<{ nodeId: number }>
export type ConsumerFetchEvent = InstrumentationEvent<Timed & { nodeId: number; numberOfBatches: number }>
export type ConsumerStartBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent>
export type ConsumerEndBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent & Timed>
export type ConsumerCrashEvent = InstrumentationEvent<{ error: Error; groupId: string; restart: boolean }>
export type ConsumerRebalancingEvent = InstrumentationEvent<Member>
/** The name is misspelled as in kafkajs. */
export type ConsumerReceivedUnsubcribedTopicsEvent = InstrumentationEvent<
  Member & { generationId: number } & Record<'assignedTopics' | 'topicsSubscribed' | 'topicsNotSubscribed', string[]>
>
