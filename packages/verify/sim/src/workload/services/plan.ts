export const TOPIC = 'orders'
export const GROUP = 'billing'
export const SERVICES_HOST = 'services'
export const WRITER = 'writer'

/** How the instances consume. The first two use the KafkaJS replacement. */
export type ServiceKind = 'eachMessage' | 'eachBatch' | 'run' | 'transactions' | 'queue'

export interface ServiceStep {
  /** `burst` exceeds the writer's quota, so that the broker throttles it for longer than its request timeout. */
  readonly kind: 'start' | 'stop' | 'kill' | 'add-partitions' | 'slow-metadata' | 'burst'
  readonly waitMs: number
}

/** A group of instances that come and go, and a KafkaJS producer that writes their input. */
export interface ServicesPlan {
  readonly kind: ServiceKind
  readonly from: 'earliest' | 'latest'
  readonly partitions: number
  readonly instances: number
  readonly concurrency: number
  readonly isIdempotent: boolean
  /** Whether nodes and connections fail. */
  readonly hasFaults: boolean
  /** The mean interval between messages. */
  readonly pauseMs: number
  readonly steps: readonly ServiceStep[]
}
