import type { Reading } from './readings.ts'

/**
 * The clients that a member can use. `platformatic` and `millrace` use the consumer group protocol (KIP-848), and the
 * rest use the classic protocol.
 */
export const MEMBER_CLIENTS = ['kafkajs', 'platformatic', 'millrace', 'millrace-classic', 'millrace-kafkajs'] as const
export type MemberClient = (typeof MEMBER_CLIENTS)[number]

export interface MemberOptions {
  readonly client: MemberClient
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  readonly clientId: string
  /** The number of retries after which a kafkajs-style consumer restarts. Defaults to 1,000. */
  readonly retries?: number | undefined
  /** The file in which the member logs the records that it reads. */
  readonly file: string
}

/** A message from the process of a member to the test. */
export type MemberReport =
  | { readonly kind: 'started' }
  /** The member has joined a generation. Only clients with the API of kafkajs report this. */
  | { readonly kind: 'joined'; readonly isLeader: boolean }
  /** The client closed its stream, and the member opened a new one. */
  | { readonly kind: 'reopened'; readonly error: string }
  /** The client had a fatal or unexpected error. */
  | { readonly kind: 'failed'; readonly error: string }

export interface MemberCallbacks {
  /** Reports a record as read. Must be called before its offset is committed. */
  read(reading: Reading): void
  send(report: MemberReport): void
  failed(error: unknown): void
}

/** Commits the offsets and leaves the group. */
export type Leave = () => Promise<void>
/** Starts a client, which then joins the group. */
export type Join = (options: MemberOptions, ends: MemberCallbacks) => Promise<Leave>

/** Timeouts of the classic protocol. The session timeout is the minimum that Kafka allows by default. */
export const CLASSIC_TIMES = { sessionTimeout: 6_000, rebalanceTimeout: 10_000, heartbeatInterval: 300 }
/** A short fetch wait, because a pending empty fetch delays a client's shutdown and its next join. */
export const FETCH_WAIT_MS = 100
/** The interval of periodic commits. */
export const COMMIT_MS = 500
