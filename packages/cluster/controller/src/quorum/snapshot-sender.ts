import {
  type Disk,
  type File,
  type IoError,
  isResourceShortage,
  LIMITS,
  type Logger,
  type PeerHandler,
  type PeerStream,
  type World,
} from '@millrace/base'
import { RpcDecodeError, SnapshotFrame } from '@millrace/rpc'
import type { SnapshotFiles, SnapshotId } from './snapshot-files.ts'
import { SnapshotVerifier } from './snapshot-format.ts'

/** Called when a snapshot cannot be read, or its content is wrong. */
export type SnapshotDamaged = (point: SnapshotId, reason: string) => void

/** Sends a snapshot to one node, in chunks from the requested position, as fast as the connection accepts them. */
export class SnapshotSender implements PeerHandler {
  readonly #disk: Disk
  readonly #files: SnapshotFiles
  readonly #stream: PeerStream
  readonly #log: Logger
  readonly #damaged: SnapshotDamaged
  #sending: { readonly point: SnapshotId; readonly file: File; position: number } | null = null
  /**
   * Verifies the file's checksum while it is sent. Null for a resumed download, where we do not read the whole file. If
   * the receiver then finds damage, it downloads the file again from the beginning.
   */
  #check: SnapshotVerifier | null = null
  #waitsForDrain = false
  #reading = false
  #closed = false

  constructor(
    { disk, log }: Pick<World, 'disk' | 'log'>,
    files: SnapshotFiles,
    stream: PeerStream,
    damaged: SnapshotDamaged,
  ) {
    this.#disk = disk
    this.#files = files
    this.#stream = stream
    this.#log = log
    this.#damaged = damaged
  }

  opened(): void {}

  frame(bytes: Uint8Array): void {
    let frame: SnapshotFrame
    try {
      frame = SnapshotFrame.decode(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      this.#stream.close('cannot decode a message')
      return
    }
    if (frame.kind === 'request' && this.#sending === null) this.#begin(frame, frame.position)
  }

  drained(): void {
    this.#waitsForDrain = false
    this.#sendNext()
  }

  closed(): void {
    this.#closed = true
    if (!this.#reading) this.#finish()
  }

  #begin(point: SnapshotId, position: number): void {
    const { index, term } = point
    if (!this.#files.has(point)) {
      this.#stream.send(SnapshotFrame.encode({ kind: 'gone', index, term }))
      return
    }
    this.#reading = true
    this.#disk.open(this.#files.pathOf(point), 'read', (error, file) => {
      this.#reading = false
      if (error !== null) {
        this.#stream.send(SnapshotFrame.encode({ kind: 'gone', index, term }))
        return this.#failed(point, error)
      }
      this.#check = position === 0 ? new SnapshotVerifier(file.size) : null
      this.#sending = { point: { index, term }, file, position: Math.min(position, file.size) }
      if (this.#closed) this.#finish()
      else this.#sendNext()
    })
  }

  #sendNext(): void {
    const sending = this.#sending
    if (sending === null || this.#reading || this.#waitsForDrain || this.#closed) return
    const { file, position } = sending
    const data = new Uint8Array(Math.min(LIMITS.snapshotChunkBytes, file.size - position))
    this.#reading = true
    file.read(position, data, (error, count) => {
      this.#reading = false
      if (error !== null) {
        this.#log.warn(
          { snapshot: file.path, error: error.message },
          'cannot read a metadata snapshot for another controller',
        )
        this.#stream.close('cannot read the snapshot')
        this.#failed(sending.point, error)
      }
      if (this.#closed || error !== null) return this.#finish()
      this.#send(data.subarray(0, count))
    })
  }

  #send(data: Uint8Array): void {
    const sending = this.#sending
    if (sending === null) return
    const { point, file, position } = sending
    sending.position += data.length
    const frame = SnapshotFrame.encode({ kind: 'chunk', ...point, position, totalBytes: file.size, data })
    this.#waitsForDrain = !this.#stream.send(frame)
    this.#check?.add(data)
    if (sending.position < file.size && data.length > 0) return this.#sendNext()
    this.#finish()
    if (this.#check?.isIntact === false) this.#damaged(point, 'its checksum is wrong')
  }

  #failed(point: SnapshotId, error: IoError): void {
    if (!isResourceShortage(error)) this.#damaged(point, error.message)
  }

  #finish(): void {
    const file = this.#sending?.file
    this.#sending = null
    file?.close(() => {})
  }
}
