import type { ClientWorld } from '@millrace/client/internal'
import { KafkaJSNonRetriableError } from './errors.ts'
import type { Logger } from './logger.ts'
import type { Untyped } from './types.ts'

/** The event object that a listener receives. */
export interface InstrumentationEvent<Payload> {
  /** The event's sequence number. Its declared type is `string`, to match KafkaJS's declarations. */
  id: string
  type: string
  timestamp: number
  payload: Payload
}

/** Removes the listener. */
export type RemoveInstrumentationEventListener<_Name> = () => void

type Peers = { broker: string; clientId: string }
type SentRequest = Peers & { apiName: string } & Record<
    'apiKey' | 'apiVersion' | 'correlationId' | 'createdAt' | 'sentAt' | 'pendingDuration',
    number
  >

export type ConnectEvent = InstrumentationEvent<null>
export type DisconnectEvent = InstrumentationEvent<null>
export type RequestEvent = InstrumentationEvent<SentRequest & { duration: number; size: number }>
export type RequestTimeoutEvent = InstrumentationEvent<SentRequest>
export type RequestQueueSizeEvent = InstrumentationEvent<Peers & { queueSize: number }>

export type Role = 'producer' | 'consumer' | 'admin'

/** The names of the events that producers, consumers and admin clients all emit. */
export type CommonEvents<R extends Role> = {
  CONNECT: `${R}.connect`
  DISCONNECT: `${R}.disconnect`
  REQUEST: `${R}.network.request`
  REQUEST_TIMEOUT: `${R}.network.request_timeout`
  REQUEST_QUEUE_SIZE: `${R}.network.request_queue_size`
}

/** The `on` overloads for the events in `CommonEvents`. */
export interface CommonListeners<R extends Role> {
  /** Adds a listener for one of `events`, and returns a function that removes it. Listener errors are only logged. */
  on(name: CommonEvents<R>['CONNECT' | 'DISCONNECT'], listener: (event: ConnectEvent) => void): () => void
  on(name: CommonEvents<R>['REQUEST'], listener: (event: RequestEvent) => void): () => void
  on(name: CommonEvents<R>['REQUEST_TIMEOUT'], listener: (event: RequestTimeoutEvent) => void): () => void
  on(name: CommonEvents<R>['REQUEST_QUEUE_SIZE'], listener: (event: RequestQueueSizeEvent) => void): () => void
  on(name: CommonEvents<R>[keyof CommonEvents<R>], listener: (event: InstrumentationEvent<Untyped>) => void): () => void
}

export function commonEvents<R extends Role>(role: R): CommonEvents<R> {
  return {
    CONNECT: `${role}.connect`,
    DISCONNECT: `${role}.disconnect`,
    REQUEST: `${role}.network.request`,
    REQUEST_TIMEOUT: `${role}.network.request_timeout`,
    REQUEST_QUEUE_SIZE: `${role}.network.request_queue_size`,
  }
}

type Listener = (event: InstrumentationEvent<Untyped>) => unknown

let nextId = 0

/**
 * Emits the events of a producer, consumer or admin client. An error in a listener is logged, and does not propagate to
 * the caller of `emit`.
 */
export class Emitter {
  private readonly role: Role
  private readonly names: Readonly<Record<string, string>>
  private readonly deps: { readonly logger: Logger; readonly world: Pick<ClientWorld, 'wallMs'> }
  /** The registered listeners. The array is copied on each change, because listeners can change it during an emit. */
  private subscriptions: readonly { readonly type: string; readonly listener: Listener }[] = []

  constructor(role: Role, names: Readonly<Record<string, string>>, deps: Emitter['deps']) {
    this.role = role
    this.names = names
    this.deps = deps
  }

  readonly on = (type: string, listener: Listener): (() => void) => {
    if (!Object.values(this.names).includes(type)) {
      const choices = Object.keys(this.names).map((key) => `${this.role}.events.${key}`)
      throw new KafkaJSNonRetriableError(`There is no such event. Use one of ${choices.join(', ')}`)
    }
    const added = { type, listener }
    this.subscriptions = [...this.subscriptions, added]
    return () => void (this.subscriptions = this.subscriptions.filter((other) => other !== added))
  }

  /** Whether the event has a listener. Callers use this to avoid building a payload that nobody receives. */
  has(type: string): boolean {
    return this.subscriptions.some((subscription) => subscription.type === type)
  }

  emit(type: string, payload?: unknown): void {
    if (!this.has(type)) return
    const event = { id: nextId++ as unknown as string, type, timestamp: this.deps.world.wallMs(), payload }
    for (const subscription of this.subscriptions)
      if (subscription.type === type) void this.call(subscription.listener, event)
  }

  private async call(listener: Listener, event: InstrumentationEvent<unknown>): Promise<void> {
    try {
      await listener(event)
    } catch (error) {
      const { message = String(error), stack } = Object(error) as Partial<Error>
      this.deps.logger.error(`Failed to execute listener: ${message}`, { eventName: event.type, stack })
    }
  }
}
