import type { ClockReading, ControllerFrame, Heartbeat, Hello, Register } from '@millrace/rpc'

export type ControllerFrameOf<K extends ControllerFrame['kind']> = Extract<ControllerFrame, { kind: K }>
/** Frames that the controller sends on an active session, without those that the session handles itself. */
export type SessionFrame = ControllerFrameOf<
  'records' | 'snapshot' | 'alterReply' | 'forwardReply' | 'producerIds' | 'tiersReply'
>

/** The broker's side of the session: what it sends, and how it reacts. */
export interface ControllerSessionHandler {
  /** The last metadata entry to which the broker has reacted. */
  readonly followedIndex: number
  hello(): Hello
  register(): Register
  heartbeat(): Heartbeat
  /** Milliseconds until the next heartbeat. */
  heartbeatMs(): number
  /** The controller accepted the registration. Returns why this broker can't accept the controller, or null. */
  registered(registered: ControllerFrameOf<'registered'>): string | null
  registrationRefused(refused: ControllerFrameOf<'registrationRefused'>): void
  /** From now on frames can be sent. */
  active(): void
  /** The session ended: requests without a response are lost. */
  lost(): void
  /** The connection to the active controller broke. Called after `lost`. */
  connectionLost(controllerId: number): void
  /** The controller confirmed the broker epoch in an exchange that began after the last pause of this process. */
  epochConfirmed(): void
  /** `confirmedUs` has advanced. */
  metadataConfirmed(): void
  heartbeatAcknowledged(reply: ControllerFrameOf<'heartbeatReply'>): void
  clocksReported(clocks: readonly ClockReading[], sentUs: number): void
  /** The controller still leads, and the registration or a heartbeat waits for its turn. */
  keptAlive(): void
  mayShutDown(): void
  received(frame: SessionFrame): void
}
