import { formatAddress, type Address, type Uuid, type World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { probeNode, type ProbeResult } from './probe.ts'
import { NOT_OPEN_YET, sameAddress } from './peer-link.ts'

/** The node that has a node id: the one that is connected with it, or else the voter. */
export interface Holder {
  readonly directoryId: Uuid
  /** Null if it is unknown. */
  readonly processId: string | null
  readonly address: Address | null
  /** Its other addresses: other nodes may not be able to resolve its advertised name. */
  readonly aliases?: readonly Address[]
  readonly isConnected: boolean
}

interface ProbeRecord {
  readonly holder: string
  /** The process that claims the node id. */
  readonly other: string
  readonly result: 'asking' | 'lives' | 'silent' | 'gone'
  readonly atUs: number
  /** Since when the holder accepts connections and does not respond; null if it responded, or is gone. */
  readonly silentSinceUs: number | null
}

/** How long a probe result is valid. */
const VALID_US = 3_000_000
/** The same if a holder without a connection is gone. The other node may try several addresses where nobody responds before it reconnects. */
const GONE_US = 30_000_000
/** A paused process may resume. After this time it is treated as gone. */
const SILENCE_US = 120_000_000

/**
 * Keeps two running nodes from sharing a node id, as after a copy of a configuration file or of a disk. Without it they would take the
 * connections and the vote from each other repeatedly. The node that has the id keeps it as long as it responds at its address. Once it
 * does not, another one takes its place: the same node with a new disk, or at another address.
 */
export class NodeIds {
  readonly #world: World
  readonly #hello: () => Hello
  readonly #probes = new Map<number, ProbeRecord>()

  constructor(world: World, hello: () => Hello) {
    this.#world = world
    this.#hello = hello
  }

  /** The reason to reject a node that connects, because another one has its node id; null to accept it. */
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

  /** The node has connected, so earlier probe results no longer apply. */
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

  /** Calls `done` with the holder as soon as it is found, or else with what is at its own address: an alias may belong to anybody by now. */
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

/** Describes which two nodes have the same id, and what to do. */
export function describeConflict(id: number, holder: Address, other: Address | null): string {
  const second = other === null ? 'another node' : `the one at ${formatAddress(other)}`
  return (
    `node.id=${id} belongs to the node at ${formatAddress(holder)}, which is running, and ${second} uses it, too: ` +
    'give that one a different node.id and empty directories, or stop the first one to replace it'
  )
}

/** Whether this is the holder after a broken connection or a restart. */
function isSameNode({ incarnationId, processId, address }: Hello, holder: Holder): boolean {
  if (incarnationId !== holder.directoryId) return false
  if (processId === null || processId === holder.processId) return true
  // The process of the holder has exited if its connection closed. Then only a copy of its disk would be at another address.
  return !holder.isConnected && sameAddress(address, holder.address)
}

function isHolder(responder: ProbeResult, other: Hello, { directoryId, processId }: Holder): boolean {
  if (responder === null || typeof responder === 'string') return false
  if (responder.nodeId !== other.nodeId || responder.incarnationId !== directoryId) return false
  if (responder.processId === null) return true
  // The one that connects may be there itself: the configuration may use a different name for it than it advertises.
  return responder.processId !== other.processId && (processId === null || responder.processId === processId)
}

function describeNode(directoryId: Uuid, processId: string | null): string {
  return `${directoryId} ${processId ?? ''}`
}
