import { ErrorCode } from '@millrace/base'
import { principalText } from '@millrace/security'
import type { ClientConnection } from '../connections/exchange.ts'
import { CLOSING_EPOCH, OPENING_EPOCH, type RequestedTopics, type ShareBroker, ShareSession } from './share-session.ts'

/** Why a request has no session. */
interface Failure {
  readonly errorCode: ErrorCode
  readonly errorMessage: string
}

const MAX_MEMBER_ID = 255
/** The idle time after which a session may be evicted from a full cache. */
const EVICTION_US = 120_000_000
/** The number of partitions that every session may have, regardless of other sessions. */
const GUARANTEED_PARTITIONS = 100
/**
 * A session with more than `GUARANTEED_PARTITIONS` takes the excess from a pool of this size, which all sessions share.
 * Without this limit, a client could grow its session without bound.
 */
const SHARED_PARTITIONS = 100_000

/** The fields with which ShareFetch and ShareAcknowledge name their session. */
export interface SessionRequest {
  readonly groupId: string | null
  readonly memberId: string | null
  readonly shareSessionEpoch: number
  readonly topics: RequestedTopics
  readonly stopsAtLoss?: boolean
}

export const invalidRequest = (errorMessage: string): Failure => ({
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage,
})

const NO_IDS = invalidRequest(`the request needs a group id, and a member id of 1 to ${MAX_MEMBER_ID} characters`)
const NOT_FOUND: Failure = {
  errorCode: ErrorCode.SHARE_SESSION_NOT_FOUND,
  errorMessage: 'the member has no share session on this broker; open one with a ShareFetch request of epoch 0',
}
const OTHER_PRINCIPAL: Failure = {
  errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  errorMessage: 'the share session of this member belongs to another principal; use another member id',
}
const TOO_MANY_PARTITIONS: Failure = {
  errorCode: ErrorCode.SHARE_SESSION_LIMIT_REACHED,
  errorMessage: 'the share sessions of this broker have too many partitions; read fewer partitions with each member',
}

/** The share sessions of a broker, at most one for each member of a group. */
export class ShareSessionCache {
  private readonly broker: ShareBroker
  private readonly slots: number
  private readonly sessions = new Map<string, ShareSession>()
  private readonly byConnection = new Map<ClientConnection, Set<ShareSession>>()

  constructor(broker: ShareBroker, slots: number) {
    this.broker = broker
    this.slots = slots
  }

  /** Finds or opens a request's share session, and advances the session epoch. */
  admit(connection: ClientConnection, request: SessionRequest): ShareSession | Failure {
    const session = this.findOrOpen(connection, request)
    if (!(session instanceof ShareSession)) return session
    session.advance(request.shareSessionEpoch)
    session.removeUnused()
    if (this.hasCapacity(session, session.countNew(request.topics))) return session
    this.close(session)
    return TOO_MANY_PARTITIONS
  }

  close(session: ShareSession): void {
    if (session.isClosed) return
    const { groupId, memberId, connection } = session.owner
    this.sessions.delete(sessionKey(groupId, memberId))
    const others = this.byConnection.get(connection)
    if (others?.delete(session) === true && others.size === 0) this.byConnection.delete(connection)
    session.close()
  }

  /**
   * Closes a connection's share sessions. Call this only after the connection's last request has been handled, so that
   * the acknowledgements in that request are still applied.
   */
  disconnected(connection: ClientConnection): void {
    for (const session of this.byConnection.get(connection) ?? []) this.close(session)
  }

  /** Removes partitions that the sessions no longer use. Call it periodically. */
  removeUnused(): void {
    for (const session of this.sessions.values()) session.removeUnused()
  }

  private findOrOpen(connection: ClientConnection, request: SessionRequest): ShareSession | Failure {
    const { groupId, memberId, shareSessionEpoch: epoch, stopsAtLoss = false } = request
    if (groupId === null || groupId === '' || memberId === null || memberId === '' || memberId.length > MAX_MEMBER_ID)
      return NO_IDS
    const principal = principalText(connection.caller.principal)
    const session = this.sessions.get(sessionKey(groupId, memberId))
    if (session !== undefined && session.owner.principal !== principal) return OTHER_PRINCIPAL
    if (epoch === OPENING_EPOCH) {
      // If the client reopens its session on the same connection, reuse the session. The client cannot have missed a
      // response, so the member can keep the records that it has acquired.
      if (session?.owner.connection === connection) return session
      if (session !== undefined) this.close(session)
      return this.add(new ShareSession(this.broker, { groupId, memberId, stopsAtLoss, principal, connection }))
    }
    if (session === undefined) return NOT_FOUND
    if (epoch === CLOSING_EPOCH || epoch === session.nextEpoch) return session
    const errorMessage = `the share session expects epoch ${session.nextEpoch}, not ${epoch}; open a new session`
    return { errorCode: ErrorCode.INVALID_SHARE_SESSION_EPOCH, errorMessage }
  }

  private add(session: ShareSession): ShareSession | Failure {
    if (this.sessions.size >= this.slots && !this.evictIdle()) {
      const errorMessage = `this broker already has ${this.slots} share sessions; raise group.share.max.share.sessions`
      return { errorCode: ErrorCode.SHARE_SESSION_LIMIT_REACHED, errorMessage }
    }
    const { groupId, memberId, connection } = session.owner
    this.sessions.set(sessionKey(groupId, memberId), session)
    this.byConnection.set(connection, (this.byConnection.get(connection) ?? new Set()).add(session))
    return session
  }

  private evictIdle(): boolean {
    const idleSinceUs = this.broker.world.clock.monotonicUs() - EVICTION_US
    for (const session of this.sessions.values()) {
      if (session.lastUseUs > idleSinceUs || session.currentFetch !== null || session.mayHoldRecords) continue
      this.close(session)
      return true
    }
    return false
  }

  private hasCapacity(session: ShareSession, added: number): boolean {
    if (added === 0 || session.size + added <= GUARANTEED_PARTITIONS) return true
    let shared = 0
    for (const cached of this.sessions.values())
      shared += Math.max(0, cached.size + (cached === session ? added : 0) - GUARANTEED_PARTITIONS)
    return shared <= SHARED_PARTITIONS
  }
}

/** The length prefix keeps the key unambiguous, because both ids may contain any character. */
const sessionKey = (groupId: string, memberId: string): string => `${memberId.length} ${memberId}${groupId}`
