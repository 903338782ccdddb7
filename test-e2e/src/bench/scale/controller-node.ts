import { type Address, randomUuid, type Uuid } from '@millrace/base'
import { MemoryDisk, MemoryRaftStores, SeededRandom } from '@millrace/runtime'
import { Host, type Network } from './network.ts'
import type { Product } from './product.ts'
import type { CommittedEntry } from './shared-image.ts'
import { SESSION_TIMEOUT_MS } from './stub-broker.ts'
import { createLogger, createWorld } from './world.ts'

type Controller = ReturnType<Product['createController']>
type Quorum = ReturnType<Product['createQuorum']>
type Listener = Parameters<Product['createQuorum']>[2]
type Leadership = Parameters<Listener['leadership']>[0]

/** The latency of every disk operation, similar to an fsync on an SSD. */
const DISK_US = 1000
const SNAPSHOT_BYTES = 20 * 1024 * 1024

export interface ControllerDeps {
  readonly product: Product
  readonly network: Network
  readonly controllers: readonly { readonly id: number; readonly address: Address }[]
  readonly properties: ReadonlyMap<string, string>
  /** Whether the harness is still filling the log. Controllers take no snapshots until it is done. */
  isSeeding(): boolean
  proposed(index: number): void
  committed(entry: CommittedEntry): void
  warned(event: string): void
}

class CountingDisk extends MemoryDisk {
  storedBytes = 0

  override take(bytes: number): boolean {
    this.storedBytes += bytes
    return super.take(bytes)
  }
}

/** A simulated machine that runs the production controller and Raft code on an in-memory disk. */
export class ControllerNode {
  readonly id: number
  readonly host: Host
  readonly disk: CountingDisk
  controller: Controller | null = null
  #quorum: Quorum | null = null
  #listener: Listener | null = null
  #clusterId: Uuid | null = null
  #starts = 0
  readonly #raftStore: MemoryRaftStores
  readonly #deps: ControllerDeps

  constructor(id: number, deps: ControllerDeps) {
    this.id = id
    this.#deps = deps
    const host = (this.host = new Host(deps.network, `controller-${id}`))
    const turns = { later: (task: () => void) => void host.process.after(DISK_US, task) }
    this.disk = new CountingDisk({ clock: host.process, turns })
    this.#raftStore = new MemoryRaftStores(turns)
  }

  start(): void {
    const { id, host, disk } = this
    const { product, controllers, properties, warned } = this.#deps
    host.restart()
    const parts = { peers: host, disk, raftStore: this.#raftStore, log: createLogger(warned) }
    const world = createWorld(`controller-${id}/${this.#starts++}`, host.process, parts)
    const quorum = {
      nodeId: id,
      directoryId: randomUuid(new SeededRandom(`controller-${id}`)),
      address: host.address,
      voters: controllers,
      directory: '/quorum',
      clusterId: this.#clusterId,
      electionTimeoutMs: 1000,
      heartbeatMs: 100,
      snapshotMaxBytes: SNAPSHOT_BYTES,
    }
    const clusterFormed = (clusterId: Uuid): void => void (this.#clusterId = clusterId)
    const config = { quorum, properties, sessionTimeoutMs: SESSION_TIMEOUT_MS, clusterFormed }
    const controller = product.createController(world, config, (...given) => this.#observedQuorum(...given))
    this.controller = controller
    host.listen(
      host.address,
      (hello, lane, stream) => controller.accept(product.Hello.decode(hello), lane, stream),
      () => controller.start(),
    )
  }

  kill(): void {
    this.host.kill()
    this.controller = this.#quorum = this.#listener = null
  }

  /** Overrides the leadership that the controller sees, regardless of the quorum's actual state. */
  pretend(kind: Leadership['kind']): void {
    const term = this.#quorum?.status.term ?? 0
    this.host.process.post(() => this.#listener?.leadership({ kind, term, leader: null }))
  }

  /** Appends an entry directly to the log, bypassing the controller. */
  append(payload: Uint8Array): number {
    const at = this.#quorum?.propose(payload)
    if (at === null || at === undefined) throw new Error(`controller ${this.id} does not lead the quorum`)
    return at.index
  }

  #observedQuorum(...[world, config, listener]: Parameters<Product['createQuorum']>): Quorum {
    const deps = this.#deps
    const committed = listener.committed.bind(listener)
    listener.committed = (index, term, payload) => {
      deps.committed({ index, term, payload })
      return committed(index, term, payload)
    }
    const seedingConfig = {
      ...config,
      get snapshotMaxBytes() {
        return deps.isSeeding() ? Number.POSITIVE_INFINITY : SNAPSHOT_BYTES
      },
    }
    const quorum = deps.product.createQuorum(world, seedingConfig, listener)
    const propose = quorum.propose.bind(quorum)
    quorum.propose = (payload) => {
      const at = propose(payload)
      if (at !== null) deps.proposed(at.index)
      return at
    }
    this.#listener = listener
    return (this.#quorum = quorum)
  }
}
