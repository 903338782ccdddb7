import type { Deployment } from './deployment.ts'

/** A fault or operation that is applied to the running shop. `run` rejects if it did not take effect. */
export interface ShopEvent {
  readonly name: string
  /**
   * The kinds of operation that this event performs. Two events that share a kind never run concurrently, because the
   * manual allows only one node outage, drain or cutover at a time.
   */
  readonly exclusive?: readonly ('node' | 'drain' | 'cutover')[]
  /** Whether the nodes must be running the last release when the event begins. */
  readonly beginsOnRelease?: true
  /** Whether the next event needs a new shop. */
  readonly isFinal?: true
  /** Applies the event. `others` resolves when the concurrent event, if any, has ended. */
  readonly run: (deployment: Deployment, others: Promise<unknown>) => Promise<void>
}
