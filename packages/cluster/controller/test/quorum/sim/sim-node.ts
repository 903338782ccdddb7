import type { Accepted, FatalCode, Lane, PeerStream, Peers, Random, Refusal, World } from '@millrace/base'
import type { MemoryLogger } from '@millrace/runtime'
import { Hello, RaftFrame } from '@millrace/rpc'
import { createQuorum } from '../../../src/quorum/quorum.ts'
import type { ChangeOutcome, Leadership, Quorum, QuorumConfig, VoterRequest } from '../../../src/quorum/types.ts'
import type { SimMachine } from '../../sim-machine.ts'
import { halves, secondStep } from '../stepwise.ts'

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export const PORT = 9093
const DIRECTORY = '/quorum'

/** The callbacks through which the simulation checks its invariants. */
export interface SimHooks {
  committed(node: SimNode, index: number, term: number, text: string): void
  restored(node: SimNode, index: number, state: SimState): void
  leadership(node: SimNode, state: Leadership): void
  /** Called when the node sends a Raft frame on the control lane. `directoryId` is the node's current directory ID. */
  sent(node: SimNode, directoryId: string, frame: RaftFrame): void
}

/** The replicated state: how many texts were applied, and a hash over all of them. */
export interface SimState {
  readonly count: number
  readonly hash: number
}

export interface SimDeps {
  readonly machine: SimMachine
  readonly hooks: SimHooks
  readonly log: MemoryLogger
  readonly random: Random
  /** The nodes in `controller.quorum.voters`, given as a list or a count. */
  readonly configured: number | QuorumConfig['voters']
  readonly snapshotMaxBytes: number
  /** The name of the node's machine in the network; `node-ID` by default. */
  readonly host?: string
  /** The controller list saved in the node's log directories. */
  readonly known?: QuorumConfig['known']
}

/** One process with a member of the quorum. */
export class SimNode {
  readonly id: number
  readonly machine: SimMachine
  readonly quorum: Quorum
  readonly #deps: SimDeps
  readonly #host: string
  state: SimState = { count: 0, hash: 0 }
  index = 0
  leadership: Leadership = { kind: 'other', term: -1, leader: null }
  fatal: { readonly code: FatalCode; readonly cause: unknown } | null = null
  stopping = false

  constructor(id: number, deps: SimDeps) {
    this.id = id
    this.#deps = deps
    this.machine = deps.machine
    this.#host = deps.host ?? hostOf(id)
    const world = this.#world()
    this.quorum = createQuorum(world, this.#config(), {
      clusterId: (clusterId) => (this.machine.clusterId = clusterId),
      committed: (index, term, payload) => {
        this.#commit(index, term, decoder.decode(payload))
        return 1
      },
      restore: (snapshot, index) =>
        secondStep(() => this.#restore(JSON.parse(decoder.decode(snapshot)) as SimState, index)),
      takeSnapshot: () => halves(encoder.encode(JSON.stringify(this.state))),
      leadership: (state) => {
        this.leadership = state
        deps.hooks.leadership(this, state)
      },
    })
    world.peers.listen(
      { host: this.#host, port: PORT },
      (hello, lane, stream) => this.#accept(Hello.decode(hello), lane, stream),
      () => this.quorum.start(),
    )
  }

  propose(text: string): ReturnType<Quorum['propose']> {
    return this.machine.call(() => this.quorum.propose(encoder.encode(text)))
  }

  /** Sends this node an operator's request to add or remove a voter. */
  change(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void {
    this.machine.call(() => this.quorum.changeVoters(request, done))
  }

  stop(done: () => void): void {
    this.stopping = true
    this.machine.call(() => this.quorum.stop(done))
  }

  /** Kills the process. With `power`, simulates a power failure, which loses part of the unsynced data. */
  kill(power: boolean): void {
    this.machine.kill(power)
  }

  #accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal {
    const seen: { directoryId: string } = { directoryId: '' }
    const answer = this.quorum.accept(hello, lane, lane === 'control' ? this.#inspected(stream, seen) : stream)
    if ('hello' in answer) seen.directoryId = Hello.decode(answer.hello).incarnationId
    return answer
  }

  #inspected(stream: PeerStream, as: { readonly directoryId: string }): PeerStream {
    return {
      sendParts(parts) {
        return this.send(Buffer.concat(parts))
      },
      get queuedBytes() {
        return stream.queuedBytes
      },
      send: (frame) => {
        this.#deps.hooks.sent(this, as.directoryId, RaftFrame.decode(frame))
        return stream.send(frame)
      },
      close: (reason) => stream.close(reason),
    }
  }

  #inspectedPeers(peers: Peers): Peers {
    return {
      listen: (at, accept, done) => peers.listen(at, accept, done),
      probe: (to, done) => peers.probe(to, done),
      open: (to, lane, hello, handler) => {
        const stream = peers.open(to, lane, hello, handler)
        if (lane !== 'control') return stream
        return this.#inspected(stream, { directoryId: Hello.decode(hello).incarnationId })
      },
    }
  }

  #commit(index: number, term: number, text: string): void {
    if (index <= this.index) throw new Error(`node ${this.id} applies entry ${index} after entry ${this.index}`)
    this.index = index
    this.state = { count: this.state.count + 1, hash: hashOf(this.state.hash, index, text) }
    this.#deps.hooks.committed(this, index, term, text)
  }

  #restore(state: SimState, index: number): void {
    if (index <= this.index) throw new Error(`node ${this.id} loads a snapshot at ${index} after entry ${this.index}`)
    this.index = index
    this.state = state
    this.#deps.hooks.restored(this, index, state)
  }

  #config(): QuorumConfig {
    const { configured, snapshotMaxBytes, known = [] } = this.#deps
    const first = (count: number): QuorumConfig['voters'] =>
      Array.from({ length: count }, (_, at) => ({ id: at + 1, address: addressOf(at + 1) }))
    return {
      nodeId: this.id,
      directoryId: this.machine.directoryId,
      address: { host: this.#host, port: PORT },
      voters: typeof configured === 'number' ? first(configured) : configured,
      known,
      directory: DIRECTORY,
      clusterId: this.machine.clusterId,
      electionTimeoutMs: 1000,
      heartbeatMs: 100,
      snapshotMaxBytes,
    }
  }

  #world(): World {
    const { machine, log, random } = this.#deps
    const world = machine.start({
      host: this.#host,
      random,
      log: log.child({ node: this.id }),
      fatal: (code, cause) => (this.fatal = { code, cause }),
    })
    return { ...world, peers: this.#inspectedPeers(world.peers) }
  }
}

export function hostOf(id: number): string {
  return `node-${id}`
}

function addressOf(id: number): { readonly host: string; readonly port: number } {
  return { host: hostOf(id), port: PORT }
}

export function hashOf(before: number, index: number, text: string): number {
  let hash = (before ^ (index * 0x9e3779b1)) >>> 0
  for (const character of text) hash = Math.imul(hash ^ (character.codePointAt(0) as number), 0x01000193) >>> 0
  return hash
}
