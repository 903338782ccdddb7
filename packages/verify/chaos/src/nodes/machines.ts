import { MillraceError } from '@millrace/base'
import type { ChaosNode, Environment, FaultKind } from '../types.ts'
import type { NodeAddress } from './properties.ts'

/** The settings shared by all nodes of an environment. */
export interface NodeSettings {
  readonly directory: string
  /** The command line of Millrace. */
  readonly program: readonly string[]
  /** The entries of the nodes' NODE_OPTIONS. */
  readonly nodeOptions: readonly string[]
  /** Lines for server.properties. */
  readonly overrides: readonly string[]
  /** Whether nodes with their own disks get block devices that can be slowed. */
  readonly hasSlowDevices?: boolean
  /** The path under which a node sees its own directory, if that differs from the path on the host. */
  readonly seenDirectory?: string
}

export interface ClusterSettings extends NodeSettings {
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
}

export type LinkState = Parameters<Environment['links']>[0]

/** The part of an environment that is specific to containers, namespaces or plain processes. */
export interface Machines {
  readonly nodes: readonly ChaosNode[]
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
  /** The unsupported faults, with the reason. */
  readonly impossible: Partial<Record<FaultKind, string>>
  links(state: LinkState): Promise<void>
  /**
   * Kills all processes and removes everything except the directory. Synchronous, because it also runs while this
   * process exits.
   */
  remove(): void
}

/** Marks every fault that needs to drop packets as unsupported, with this reason. */
export function withoutDrops(reason: string): Machines['impossible'] {
  return {
    'cut-one-way': reason,
    'cut-both-ways': reason,
    'cut-partly': reason,
    'cut-ring': reason,
    'lossy-links': reason,
    'flapping-link': reason,
    'vanished-node': reason,
  }
}

/** Marks every fault that needs to delay packets as unsupported, with this reason. */
export function withoutDelays(reason: string): Machines['impossible'] {
  return { 'slow-links': reason, 'slow-node-link': reason }
}

/** Implements `links` for machines that do not support network faults. */
export function fixedLinks(reason: string): Machines['links'] {
  return async ({ cut = [], unplugged = [], delayMs = 0, loss = 0 }) => {
    if (cut.length > 0 || unplugged.length > 0 || delayMs > 0 || loss > 0)
      throw new MillraceError('CONFIG_INVALID', `The network cannot be changed: ${reason}.`)
  }
}
