import { formatAddress, type Address, type Uuid, type World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { probeNode, type ProbeResult } from './probe.ts'
import { NOT_OPEN_YET, sameAddress } from './peer-link.ts'

/**
 * The current owner of a node ID. This is the connected node with that ID or, if there is none, the voter with that ID.
 */
export interface Holder {
  readonly directoryId: Uuid
  /** The owner's process ID, or null if unknown. */
  readonly processId: string | null
  readonly address: Address | null
  /** Alternative addresses, in case the advertised name does not resolve. */
  readonly aliases?: readonly Address[]
  readonly isConnected: boolean
}

interface ProbeRecord {
  readonly holder: string
  /** The process that claims the node id. */
  readonly other: string
  readonly result: 'asking' | 'lives' | 'silent' | 'gone'
  readonly atUs: number
  /**
   * When the ID's owner first accepted a probe's connection without responding. Null if it has responded or is gone.
   */
  readonly silentSinceUs: number | null
}

/** How long a probe result is valid. */
const VALID_US = 3_000_000
/**
 * How long a probe result is valid if it showed that the node ID's owner is gone. This is longer than `VALID_US`,
 * because the node that wants the ID may try several dead addresses before it connects to us again.
 */
const GONE_US = 30_000_000
/** How long an unresponsive node keeps its ID, in case it is only paused. */
const SILENCE_US = 120_000_000

/**
 * Prevents two running nodes from sharing a node ID, which can happen when a configuration file or a disk is copied.
 * Two such nodes would keep replacing each other, both in connections and in the voter set.
 *
 * The current owner keeps the ID as long as it responds at its address. Once it stops responding, another process may
 * take the ID, such as the same node with a new disk or address.
 */
export class NodeIds {
  readonly #world: World
  readonly #hello: () => Hello
  readonly #probes = new Map<number, ProbeRecord>()

  constructor(world: World, hello: () => Hello) {
    this.#world = world
    this.#hello = hello
  }

  /** Returns a reason to reject a connecting node if its node ID is already in use, or null to accept it. */
  rejectionReason(hello: Hello, holder: Holder | null): string | null {
    const { nodeId: id } = hello
    if (holder === null || holder.address === null || isSameNode(hello, holder)) return null
    const pair = {
      holder: describeNode(holder.directoryId, holder.processId),
      other: describeNode(hello.incarnationId, hello.processId),
    }
    const known = this.#probes.get(id)
    const isSamePair = known?.holder === pair.holder && known.other === pair.other
    const validUs = known?.result === 'gone' && !holder.isConnected ? GONE_US : VALID_US
    if (!isSamePair || this.#world.clock.monotonicUs() - known.atUs >= validUs) {
      this.#probeHolder(hello, holder, { ...pair, silentSinceUs: isSamePair ? known.silentSinceUs : null })
      return NOT_OPEN_YET
    }
    if (known.result === 'asking') return NOT_OPEN_YET
    if (known.result === 'silent') return describeUnresponsive(id, holder.address)
    return known.result === 'gone' ? null : describeConflict(id, holder.address, hello.address)
  }

  /** Discards a node's probe results once it has connected. */
  connected(id: number): void {
    this.#probes.delete(id)
  }

  #probeHolder(hello: Hello, holder: Holder, before: Omit<ProbeRecord, 'result' | 'atUs'>): void {
    const { nodeId: id } = hello
    const { clock } = this.#world
    const note = (result: ProbeRecord['result'], silentSinceUs: number | null = null): void =>
      void this.#probes.set(id, { ...before, result, silentSinceUs, atUs: clock.monotonicUs() })
    note('asking', before.silentSinceUs)
    this.#probeAllAddresses(hello, holder, (responder) => {
      const sinceUs = before.silentSinceUs ?? clock.monotonicUs()
      if (responder === 'unclear') this.#probes.delete(id)
      else if (responder === 'silent') note(clock.monotonicUs() - sinceUs < SILENCE_US ? 'silent' : 'gone', sinceUs)
      else note(isHolder(responder, hello, holder) ? 'lives' : 'gone')
    })
  }

  /**
   * Probes all addresses of the node ID's owner, and calls `done` as soon as the owner responds at one of them.
   * Otherwise `done` receives the result for the main address. The results for aliases are ignored, because an alias
   * may now belong to another node.
   */
  #probeAllAddresses(hello: Hello, holder: Holder, done: (responder: ProbeResult) => void): void {
    const addresses = [holder.address as Address, ...(holder.aliases ?? [])]
    let left = addresses.length
    let first: ProbeResult = null
    for (const [at, address] of addresses.entries())
      probeNode(this.#world, address, this.#hello(), (responder) => {
        const isFound = isHolder(responder, hello, holder)
        if (left === 0) return
        if (at === 0) first = responder
        left = isFound ? 0 : left - 1
        if (left === 0) done(isFound ? responder : first)
      })
  }
}

function describeUnresponsive(id: number, holder: Address): string {
  return (
    `node.id=${id} belongs to the node at ${formatAddress(holder)}, which accepts connections, but does not respond: ` +
    'another node can take its place after two minutes, or once it is stopped'
  )
}

/** Builds the error message for two nodes with the same ID. */
export function describeConflict(id: number, holder: Address, other: Address | null): string {
  const second = other === null ? 'another node' : `the one at ${formatAddress(other)}`
  return (
    `node.id=${id} belongs to the node at ${formatAddress(holder)}, which is running, and ${second} uses it, too: ` +
    'give that one a different node.id and empty directories, or stop the first one to replace it'
  )
}

/** Whether the connecting node is the ID's current owner, reconnecting or restarted. */
function isSameNode({ incarnationId, processId, address }: Hello, holder: Holder): boolean {
  if (incarnationId !== holder.directoryId) return false
  if (processId === null || processId === holder.processId) return true
  // Treat a new process as a restart of the same node only if the old connection is closed and the address is
  // unchanged. A process at another address could be running on a copy of the disk.
  return !holder.isConnected && sameAddress(address, holder.address)
}

function isHolder(responder: ProbeResult, other: Hello, { directoryId, processId }: Holder): boolean {
  if (responder === null || typeof responder === 'string') return false
  if (responder.nodeId !== other.nodeId || responder.incarnationId !== directoryId) return false
  if (responder.processId === null) return true
  // Make sure that the responder is not the connecting node itself, which we may have reached under another host name.
  return responder.processId !== other.processId && (processId === null || responder.processId === processId)
}

function describeNode(directoryId: Uuid, processId: string | null): string {
  return `${directoryId} ${processId ?? ''}`
}
