import { isSameList, type Reply } from '@millrace/base'
import type { JoinGroup, JoinGroupResponse, SyncGroupResponse } from '../requests.ts'

export interface SupportedProtocol {
  readonly name: string
  readonly metadata: Uint8Array
}

/** What a member sends when it joins. */
export type JoinParams = Pick<JoinGroup, 'clientId' | 'clientHost' | 'sessionTimeoutMs' | 'rebalanceTimeoutMs'> & {
  readonly protocols: readonly SupportedProtocol[]
}

const NOTHING = new Uint8Array(0)

export class ClassicMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  joinParams: JoinParams
  assignment: Uint8Array = NOTHING
  /** When the session expires without another request. A member that waits for a response cannot time out. */
  sessionDueMs = Number.POSITIVE_INFINITY
  /**
   * True until the member has been sent its member id. Such a member cannot send heartbeats. Unlike other members, it
   * can time out while its JoinGroup is waiting.
   */
  isNew = false
  /** Set while a JoinGroup of the member waits for its response. */
  join: Reply<JoinGroupResponse> | null = null
  /** Set while a SyncGroup of the member waits for its response. */
  sync: Reply<SyncGroupResponse> | null = null
  /** Whether the member has requested its assignment in this generation. */
  synced = false

  constructor(memberId: string, groupInstanceId: string | null, joinParams: JoinParams) {
    this.memberId = memberId
    this.groupInstanceId = groupInstanceId
    this.joinParams = joinParams
  }

  /** The instance id of a static member, which survives restarts, or else the member id. */
  get identity(): string {
    return this.groupInstanceId ?? this.memberId
  }

  get isWaiting(): boolean {
    return this.join !== null || this.sync !== null
  }

  supports(protocol: string): boolean {
    return this.joinParams.protocols.some(({ name }) => name === protocol)
  }

  metadata(protocol: string | null): Uint8Array {
    return this.joinParams.protocols.find(({ name }) => name === protocol)?.metadata ?? NOTHING
  }

  /** The combined size of the member's protocol metadata and its assignment. */
  get bytes(): number {
    return protocolBytes(this.joinParams.protocols) + this.assignment.length
  }

  /** Whether the member already has exactly these protocols. */
  matches(protocols: readonly SupportedProtocol[]): boolean {
    return sameProtocols(this.joinParams.protocols, protocols)
  }

  /** The first of `candidates` in the member's order of preference. */
  vote(candidates: ReadonlySet<string>): string | null {
    return this.joinParams.protocols.find(({ name }) => candidates.has(name))?.name ?? null
  }
}

/**
 * Copies the parameters of a JoinGroup. The request's byte fields are views into a larger receive buffer, so storing
 * them without a copy would keep that whole buffer in memory.
 */
export function copyJoinParams(request: JoinGroup): JoinParams {
  const { clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols } = request
  return {
    clientId,
    clientHost,
    sessionTimeoutMs,
    rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
    protocols: protocols.map(({ name, metadata }) => ({ name, metadata: metadata.slice() })),
  }
}

/** Whether two protocol lists have the same names and metadata bytes, in the same order. */
export function sameProtocols(some: readonly SupportedProtocol[], others: readonly SupportedProtocol[]): boolean {
  return (
    some.length === others.length &&
    some.every(({ name, metadata }, at) => {
      const other = others[at] as SupportedProtocol
      return name === other.name && isSameList(metadata, other.metadata)
    })
  )
}

/**
 * The maximum total size of a classic member's subscription metadata in a consumer group. The member's record must fit
 * into one batch with the group's other records.
 */
const MAX_METADATA_BYTES = 4 * 1024 * 1024

export function fitsRecord(protocols: readonly SupportedProtocol[]): boolean {
  return metadataBytes(protocols) <= MAX_METADATA_BYTES
}

export function metadataBytes(protocols: readonly SupportedProtocol[]): number {
  return protocols.reduce((sum, { metadata }) => sum + metadata.length, 0)
}

/** The size of a member's protocol names and metadata, as counted in `GroupView.memberBytes`. */
export function protocolBytes(protocols: readonly SupportedProtocol[]): number {
  return protocols.reduce((sum, { name, metadata }) => sum + name.length + metadata.length, 0)
}
