import { crc32 } from 'node:zlib'
import { readSmallFile, replaceSmallFile, type Uuid, type World } from '@millrace/base'
import type { LogDirectories } from '../directories/log-directories.ts'

const NAME = 'replica-moves'

export interface ReplicaId {
  readonly topicId: Uuid
  readonly partition: number
}

/** A request to move a replica to a log directory. */
export interface RequestedMove extends ReplicaId {
  readonly directoryId: Uuid
  /** Whether the disk balancer requested the move, rather than an operator. */
  readonly isAutomatic: boolean
}

interface Stored {
  readonly version: number
  readonly moves: readonly RequestedMove[]
}

export function replicaKey({ topicId, partition }: ReplicaId): string {
  return `${topicId}/${partition}`
}

/**
 * Persists unfinished disk moves in request order, so that they resume after a restart. Every log directory stores the
 * whole list, because any directory may fill up or fail. At startup, the copy with the highest version is used. If the
 * list is lost, the moves are forgotten but no records are lost.
 */
export class MoveList {
  private readonly world: World
  private readonly directories: LogDirectories
  private readonly moves = new Map<string, RequestedMove>()
  private version = 0
  private isWriting = false
  private waiting: ((isSaved: boolean) => void)[] = []

  constructor(world: World, directories: LogDirectories) {
    this.world = world
    this.directories = directories
  }

  get size(): number {
    return this.moves.size
  }

  all(): IterableIterator<RequestedMove> {
    return this.moves.values()
  }

  get(replica: ReplicaId): RequestedMove | undefined {
    return this.moves.get(replicaKey(replica))
  }

  /** Adds or replaces a move in memory. Call `save` to persist it. */
  set(move: RequestedMove): void {
    this.moves.set(replicaKey(move), move)
  }

  delete(replica: ReplicaId): void {
    if (this.moves.delete(replicaKey(replica))) this.save(() => {})
  }

  load(done: () => void): void {
    const { usable, list } = this.directories
    if (list.length < 2) return done()
    let left = usable.length
    for (const { path } of usable)
      readSmallFile(this.world.disk, `${path}/${NAME}`, (error, bytes) => {
        const stored = error === null && bytes !== null ? decode(bytes) : null
        if (stored === null && (error !== null || bytes !== null))
          this.world.log.warn({ directory: path }, `cannot read ${NAME}: using that of the other log directories`)
        if (stored !== null && stored.version > this.version) {
          this.version = stored.version
          this.moves.clear()
          for (const move of stored.moves) this.set(move)
        }
        if (--left === 0) done()
      })
  }

  /**
   * Persists the list. `isSaved` is true if at least one directory stored it. Calls made in the same turn, or during a
   * write, are combined into one write.
   */
  save(done: (isSaved: boolean) => void): void {
    this.waiting.push(done)
    if (this.isWriting) return
    this.isWriting = true
    this.world.timers.after(0, () => this.write())
  }

  /** Calls `done` when no write is in progress. */
  flush(done: () => void): void {
    if (this.isWriting) this.save(done)
    else done()
  }

  private write(): void {
    const { usable } = this.directories
    const callers = this.waiting
    this.waiting = []
    const content = encode({ version: ++this.version, moves: [...this.all()] })
    let left = usable.length
    let isSaved = false
    for (const { path } of usable)
      replaceSmallFile(
        this.world.disk,
        path,
        NAME,
        content,
      )((error) => {
        isSaved ||= error === null
        if (--left > 0) return
        if (!isSaved) this.world.log.warn({ error }, `cannot write ${NAME} to any log directory`)
        this.isWriting = this.waiting.length > 0
        if (this.isWriting) this.write()
        for (const done of callers) done(isSaved)
      })
  }
}

function encode(stored: Stored): Uint8Array {
  const text = JSON.stringify(stored)
  return new TextEncoder().encode(`${text}\n${crc32(text)}\n`)
}

function decode(bytes: Uint8Array): Stored | null {
  const [text = '', checksum] = new TextDecoder().decode(bytes).split('\n')
  return text !== '' && checksum === String(crc32(text)) ? (JSON.parse(text) as Stored) : null
}
