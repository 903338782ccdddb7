// The types that producers, consumers and admin clients share.

/** An alias of `any`, for values that existing applications use without narrowing. */
// oxlint-disable-next-line no-explicit-any -- existing programs rely on it
export type Untyped = any

export type ValueOf<T> = T[keyof T]

/** Forbids the properties that only `A` has. */
export type Without<A, B> = Partial<Record<keyof Omit<A, keyof B>, never>>

/** Either `A` or `B`, but not a mix of their properties. */
export type XOR<A, B> = (A & Without<B, A>) | (B & Without<A, B>)

/** Record headers by name. A list stands for a repeated header. */
export interface IHeaders {
  [name: string]: string | Buffer | (string | Buffer)[] | undefined
}

/** A record to send. */
export interface Message {
  /** The message's value, or null for a tombstone. */
  value: string | Buffer | null
  /** The key. By default, messages with the same key go to the same partition, and so keep their order. */
  key?: string | Buffer | null
  /** Named metadata that travels with the message. Default: none. */
  headers?: IHeaders
  /** The partition to write to, counted from 0. Default: the partitioner decides. */
  partition?: number
  /** Milliseconds since the Unix epoch. Default: now. */
  timestamp?: string
}

/** The replicas of a partition. */
export type PartitionMetadata = {
  partitionId: number
  partitionErrorCode: number
  /** The leader's broker ID, or -1 if the partition has no leader. */
  leader: number
  replicas: number[]
  isr: number[]
  /** The IDs of the brokers whose replicas are offline. */
  offlineReplicas?: number[]
}

export interface PartitionOffset {
  partition: number
  /** The offset as a decimal string. */
  offset: string
}

export interface TopicOffsets {
  topic: string
  partitions: PartitionOffset[]
}

export interface Offsets {
  topics: TopicOffsets[]
}

export type TopicPartitions = { topic: string; partitions: number[] }
