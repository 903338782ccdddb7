import {
  runInTurns,
  publishFile,
  readSmallFile,
  tryAppend,
  type Address,
  type Done,
  type File,
  type IoError,
  type PeerStream,
  type Timer,
  type World,
} from '@millrace/base'
import { RpcDecodeError, SnapshotFrame } from '@millrace/rpc'
import { removeQuietly, type SnapshotFiles, type SnapshotId } from './snapshot-files.ts'
import { decodeSnapshot, type Snapshot, type SnapshotDecodeResult } from './snapshot-format.ts'

/** A snapshot and the node that offers it. */
export interface SnapshotSource extends SnapshotId {
  readonly from: number
}

export interface SnapshotFetchHooks {
  /** Returns a node's known addresses, some of which may be stale or unresolvable here. */
  addressesOf(id: number): readonly Address[]
  hello(): Uint8Array
  /** Called when the snapshot is on disk under its final name. */
  arrived(snapshot: Snapshot): void
}

const RETRY_US = 200_000
/** If no data arrives for this long the fetch starts again. */
const STALL_US = 5_000_000
/** The largest snapshot. It must fit into memory to be applied. */
const MAX_BYTES = 2 ** 30

/**
 * Downloads one snapshot at a time into a `.part` file, over the connection for bulk transfers. After a broken
 * connection or a restart, the download resumes at the end of that file. The snapshot's trailing checksum detects
 * corrupt or mismatched chunks.
 */
export class SnapshotFetcher {
  readonly #world: World
  readonly #files: SnapshotFiles
  readonly #hooks: SnapshotFetchHooks
  #target: SnapshotSource | null = null
  /** The number of the current attempt, used to ignore callbacks from earlier attempts. */
  #attempt = 0
  /** The number of attempts that received no data. Each miss moves on to the next address. */
  #misses = 0
  #hasData = true
  #stream: PeerStream | null = null
  #file: File | null = null
  #timer: Timer | null = null

  constructor(world: World, files: SnapshotFiles, hooks: SnapshotFetchHooks) {
    this.#world = world
    this.#files = files
    this.#hooks = hooks
  }

  /** Sets the snapshot to fetch, or cancels the fetch if `source` is null. */
  want(source: SnapshotSource | null): void {
    const target = this.#target
    if (target === null && source === null) return
    if (target?.index === source?.index && target?.term === source?.term && target?.from === source?.from) return
    const replaced = target !== null && (source?.index !== target.index || source.term !== target.term)
    this.#end()
    if (replaced) removeQuietly(this.#world.disk, this.#files.partPath(target))
    this.#target = source
    if (source !== null) this.#begin(source)
  }

  stop(): void {
    this.#end()
    this.#target = null
  }

  #begin(target: SnapshotSource): void {
    const attemptNumber = ++this.#attempt
    this.#world.disk.open(this.#files.partPath(target), 'append', (error, file) => {
      if (attemptNumber !== this.#attempt) return error === null ? file.close(() => {}) : undefined
      if (error !== null) return this.#retry(`cannot open the file: ${error.message}`)
      this.#file = file
      this.#connect(target, attemptNumber)
    })
  }

  #connect(target: SnapshotSource, attemptNumber: number): void {
    if (!this.#hasData) this.#misses++
    this.#hasData = false
    const addresses = this.#hooks.addressesOf(target.from)
    const address = addresses[this.#misses % addresses.length]
    if (address === undefined) return this.#retry(`node ${target.from} has no address`)
    const current = (run: () => void): void => {
      if (attemptNumber === this.#attempt) run()
    }
    this.#stream = this.#world.peers.open(address, 'bulk', this.#hooks.hello(), {
      opened: () => current(() => this.#request(target)),
      frame: (bytes) => current(() => this.#received(target, bytes)),
      drained: () => {},
      closed: (_why, detail) => current(() => this.#retry(`the connection closed: ${detail}`)),
    })
    this.#watch()
  }

  #request({ index, term }: SnapshotSource): void {
    const position = this.#file?.size ?? 0
    this.#stream?.send(SnapshotFrame.encode({ kind: 'request', index, term, position }))
  }

  #received(target: SnapshotSource, bytes: Uint8Array): void {
    let frame: SnapshotFrame
    try {
      frame = SnapshotFrame.decode(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      return this.#retry(`cannot decode a message: ${error.message}`)
    }
    if (frame.kind === 'request' || frame.index !== target.index || frame.term !== target.term) return
    if (frame.kind === 'gone') return this.#discard(target, 'the node no longer has it')
    this.#chunk(target, frame)
  }

  #chunk(target: SnapshotSource, chunk: { position: number; totalBytes: number; data: Uint8Array }): void {
    const file = this.#file as File
    this.#hasData = true
    if (chunk.totalBytes > MAX_BYTES) return this.#discard(target, `it is too large: ${chunk.totalBytes} bytes`)
    if (chunk.position !== file.size) return this.#discard(target, 'a chunk starts at the wrong position')
    const failed = tryAppend(file, [chunk.data])
    if (failed !== null) return this.#retry(failed.message)
    if (file.size > chunk.totalBytes) return this.#discard(target, 'it is longer than its header specifies')
    this.#watch()
    if (file.size === chunk.totalBytes) this.#complete(target)
  }

  /** Verifies a fully received file before accepting it as a snapshot. */
  #complete(target: SnapshotSource): void {
    const attemptNumber = ++this.#attempt // Ignore further messages of this connection.
    this.#timer?.cancel()
    this.#stream?.close('complete')
    this.#stream = null
    const decoded = (reading: SnapshotDecodeResult): void => {
      if (attemptNumber !== this.#attempt) return
      if (reading.kind !== 'valid') return this.#discard(target, `it is ${reading.kind}`)
      const { snapshot } = reading
      if (snapshot.index !== target.index || snapshot.term !== target.term)
        return this.#discard(target, 'it is a different snapshot')
      this.#adopt(target, snapshot, attemptNumber)
    }
    const read: Done<Uint8Array | null> = (error, content) => {
      if (attemptNumber !== this.#attempt) return
      if (error !== null) return this.#retry(error.message)
      runInTurns(this.#world.timers, decodeSnapshot(content ?? new Uint8Array(0)), decoded)
    }
    readSmallFile(this.#world.disk, this.#files.partPath(target), read, MAX_BYTES)
  }

  #adopt(target: SnapshotSource, snapshot: Snapshot, attemptNumber: number): void {
    const file = this.#file as File
    this.#file = null
    publishFile(this.#world.disk, file, this.#files.pathOf(target), (error: IoError | null) => {
      if (attemptNumber !== this.#attempt) return
      if (error !== null) return this.#retry(error.message)
      this.#target = null
      this.#hooks.arrived(snapshot)
    })
  }

  #discard(target: SnapshotSource, reason: string): void {
    removeQuietly(this.#world.disk, this.#files.partPath(target))
    this.#retry(reason)
  }

  #retry(reason: string): void {
    const target = this.#target
    this.#end()
    if (target === null) return
    this.#world.log.warn(
      { peer: target.from, index: target.index, reason },
      'cannot fetch a metadata snapshot from another controller: retrying',
    )
    this.#timer = this.#world.timers.after(RETRY_US, () => this.#begin(target))
  }

  #watch(): void {
    this.#timer?.cancel()
    this.#timer = this.#world.timers.after(STALL_US, () => this.#retry('no data for 5 s'))
  }

  #end(): void {
    this.#attempt++
    this.#timer?.cancel()
    this.#timer = null
    this.#stream?.close('no longer needed')
    this.#stream = null
    this.#file?.close(() => {})
    this.#file = null
  }
}
