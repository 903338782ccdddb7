/** What makes a broker slow. */
export type SlownessCause = 'disk' | 'pauses' | 'network' | 'unknown'

/** Why a suspect is not demoted. */
export type DemotionObstacle = 'disabled' | 'exempt' | 'overloaded' | 'limit' | 'backoff'

/** The active controller's judgement of one broker. */
export interface BrokerHealth {
  readonly id: number
  /** Whether the broker is slow, both in absolute terms and compared with its peers. */
  readonly suspect: boolean
  /** The cause of the delay, or null if the broker is not a suspect. */
  readonly cause: SlownessCause | null
  /** The average delay that the broker adds to a write. */
  readonly delayMs: number
  /** The median delay of the brokers. If only one machine is slow, its brokers are left out. */
  readonly peerDelayMs: number
  /** The brokers that measured the delay. The list includes the suspect if its own measurements show the delay. */
  readonly witnesses: readonly number[]
  readonly notDemotedBecause: DemotionObstacle | null
}

/** The active controller's judgement of all brokers. */
export interface HealthReport {
  /** Whether several machines are slow, so that a demotion would not help. */
  readonly overloaded: boolean
  readonly brokers: readonly BrokerHealth[]
}
