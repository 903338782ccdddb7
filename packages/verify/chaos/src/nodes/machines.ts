import type { FaultKind, NetworkState } from '../types.ts'
import type { ProcessNode } from './process-node.ts'

/** The part of an environment that is specific to containers, namespaces or plain processes. */
export interface Machines {
  readonly nodes: readonly ProcessNode[]
  /** The unsupported faults, with the reason. */
  readonly impossible: Partial<Record<FaultKind, string>>
  links(state: NetworkState): Promise<void>
  /**
   * Kills all processes and removes everything except the directory. Synchronous, because it also runs while this
   * process exits.
   */
  remove(): void
}

const CUTS = ['cut-one-way', 'cut-both-ways', 'cut-partly', 'cut-ring'] as const
/** The faults that need to delay packets, and all that need to delay or drop them. */
export const DELAYS: readonly FaultKind[] = ['slow-links', 'slow-node-link']
export const NETWORK: readonly FaultKind[] = [...CUTS, 'lossy-links', 'flapping-link', 'vanished-node', ...DELAYS]

/** Marks these faults as unsupported, unless there is no reason. */
export function without(kinds: readonly FaultKind[], reason: string | null): Machines['impossible'] {
  return reason === null ? {} : Object.fromEntries(kinds.map((kind) => [kind, reason]))
}
