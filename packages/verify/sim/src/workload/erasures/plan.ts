/** The name hides the topic from the other clients and their checks. */
export const ERASED_TOPIC = '__erased'

/** Programs that write to one more topic, and erase keys from it, beside the plan's other clients. */
export interface ErasuresPlan {
  readonly topic: 'plain' | 'compacted' | 'tiered'
  readonly hasBucket: boolean
  readonly replicas: number
  /** The mean pause between two erasures. */
  readonly pauseMs: number
}
