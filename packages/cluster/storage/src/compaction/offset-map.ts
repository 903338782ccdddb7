import type { Random } from '@millrace/base'
import { sipHash } from './siphash.ts'

/** Each slot holds a key digest (four 32-bit words) and an offset. */
const SLOT_BYTES = 24
const LOAD = 0.75
const MIN_SLOTS = 16

/**
 * Maps each key in a part of a log to its latest offset, using a fixed amount of memory. Keys are stored as digests, so
 * a collision would lose a record. The digests have 128 bits and are keyed with a secret, so producers cannot craft
 * collisions.
 */
export class OffsetMap {
  /** The map has the keys of all records up to this offset; -1 while it is empty. */
  latest = -1
  count = 0
  private readonly slots: number
  private readonly digests: Int32Array
  /** Each slot's offset plus one, so that 0 marks a free slot. */
  private readonly offsets: Float64Array
  private readonly digest = new Int32Array(4)
  private readonly secret = new Int32Array(4)

  /** Allocates memory for `expected` keys, but at most `limitBytes`. */
  constructor(limitBytes: number, expected: number, random: Random) {
    random.fill(new Uint8Array(this.secret.buffer))
    const wanted = Math.ceil(expected / LOAD) + 1
    this.slots = Math.max(MIN_SLOTS, Math.min(wanted, Math.floor(limitBytes / SLOT_BYTES)))
    this.digests = new Int32Array(this.slots * 4)
    this.offsets = new Float64Array(this.slots)
  }

  /** Sets the offset of a key; offsets must increase. Returns false, and changes nothing, if the map is full. */
  put(key: Uint8Array, offset: number): boolean {
    const slot = this.find(key)
    if (this.offsets[slot] === 0) {
      if (this.count >= this.slots * LOAD) return false
      this.count++
      for (let word = 0; word < 4; word++) this.digests[slot * 4 + word] = this.digest[word] as number
    }
    this.offsets[slot] = offset + 1
    return true
  }

  advanceTo(offset: number): void {
    this.latest = offset
  }

  /** The latest offset of the key; -1 if it is not in the map. */
  get(key: Uint8Array): number {
    return (this.offsets[this.find(key)] as number) - 1
  }

  /** Returns the slot that holds the key, or else the free slot where it belongs. */
  private find(key: Uint8Array): number {
    const { digests, offsets, digest, slots } = this
    sipHash(this.secret, key, digest)
    for (let slot = ((digest[0] as number) >>> 1) % slots; ; slot = slot + 1 === slots ? 0 : slot + 1) {
      if (offsets[slot] === 0) return slot
      const at = slot * 4
      if (
        digests[at] === digest[0] &&
        digests[at + 1] === digest[1] &&
        digests[at + 2] === digest[2] &&
        digests[at + 3] === digest[3]
      )
        return slot
    }
  }
}
