import type { Codec, Compute, Done, Random } from '@millrace/base'
import { inflateNow } from '@millrace/runtime'
import { compress } from '@millrace/records'
import type { Life, Schedule } from '../interfaces.ts'

/** Compresses and decompresses with the real codecs. The result comes later, as from a worker thread. */
export class SimCompute implements Compute {
  private readonly schedule: Schedule
  private readonly life: Life
  private readonly random: Random

  constructor(schedule: Schedule, life: Life, random: Random) {
    this.schedule = schedule
    this.life = life
    this.random = random
  }

  /** Reads the bytes only when the result is due. A caller that reuses the buffer too early therefore gets a wrong result. */
  inflate(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void {
    this.schedule.post(5 + this.random.below(200) + bytes.length / 50, this.life, () =>
      inflateNow(codec, bytes, limit, done),
    )
  }

  compress(codec: Codec, bytes: Uint8Array, done: Done<Uint8Array>): void {
    this.schedule.post(5 + this.random.below(200) + bytes.length / 50, this.life, () =>
      done(null, compress(codec, bytes)),
    )
  }
}
