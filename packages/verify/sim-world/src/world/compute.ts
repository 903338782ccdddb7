import type { Codec, Compute, Done, Random } from '@millrace/base'
import { inflateBlocking } from '@millrace/runtime'
import { compress } from '@millrace/records'
import type { Incarnation, Schedule } from '../interfaces.ts'

/** Compresses and decompresses with the real codecs. The result comes later, as from a worker thread. */
export class SimCompute implements Compute {
  private readonly schedule: Schedule
  private readonly incarnation: Incarnation
  private readonly random: Random

  constructor(schedule: Schedule, incarnation: Incarnation, random: Random) {
    this.schedule = schedule
    this.incarnation = incarnation
    this.random = random
  }

  /** Reads the input only when the result is due, to expose callers that reuse the buffer too early. */
  inflate(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void {
    this.schedule.post(5 + this.random.below(200) + bytes.length / 50, this.incarnation, () =>
      inflateBlocking(codec, bytes, limit, done),
    )
  }

  compress(codec: Codec, bytes: Uint8Array, done: Done<Uint8Array>): void {
    this.schedule.post(5 + this.random.below(200) + bytes.length / 50, this.incarnation, () =>
      done(null, compress(codec, bytes)),
    )
  }
}
