import type { Deployment } from './deployment.ts'

/** Something that happens to the running shop. It rejects unless it has really happened. */
export interface ShopEvent {
  readonly name: string
  /** What it needs to itself. The manual allows one node down, one drain and one cutover at a time. */
  readonly exclusive?: readonly ('node' | 'drain' | 'cutover')[]
  /** Whether the nodes must run the last release when it begins. */
  readonly beginsOnRelease?: true
  /** Whether the next event needs a new shop. */
  readonly isFinal?: true
  /** `others` resolves when the event that runs at the same time, if any, has ended. */
  readonly run: (deployment: Deployment, others: Promise<unknown>) => Promise<void>
}
