import type { Donor, LogConfig, LogIntegrity, PartitionLog, RepairFailure, Scrubbed } from '../../src/index.ts'
import { commitAndCheckpoint } from '../compaction/compaction-fixture.ts'
import { createLog, type Opened, openDirectory, readAll, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

/** A log on a disk of its own, whose owner repairs damage. */
export class Replica implements Opened {
  readonly world: SimWorld
  readonly directory: Opened['directory']
  readonly found: Opened['found']
  readonly log: PartitionLog
  readonly integrity: LogIntegrity

  constructor(world = new SimWorld(1), config: LogConfig = SMALL) {
    const opened = openDirectory(world, { tailCacheBytes: 0, reserveBytes: 0, journalFileBytes: 1 << 16 })
    this.world = world
    this.directory = opened.directory
    this.found = opened.found
    this.log = opened.found.logs[0] ?? createLog(opened, config).log
    this.log.configure(config)
    this.log.attach({ durable: () => {}, failed: () => {}, damaged: () => {} })
    this.integrity = this.directory.integrity(this.log)
  }

  get donor(): Donor {
    return this.serving(this.integrity.donate)
  }

  get batches(): Uint8Array[] {
    return readAll(this.world, this.log)
  }

  /** Runs this replica's world whenever another replica calls the donor. */
  serving(donor: Donor): Donor {
    return (wanted, done) => done(this.world.awaitCall((ended) => donor(wanted, (donation) => ended(null, donation))))
  }

  append(batches: readonly Uint8Array[]): this {
    for (const batch of batches) this.log.append([batch], this.world.clock.wallMs(), true)
    commitAndCheckpoint(this, this.log)
    return this
  }

  path(segment: number): string {
    return this.log.inspection.segments.at(segment)?.logPath as string
  }

  flip(path: string, at: number, bit = 0): void {
    const file = this.world.disk.file(path)
    file.overwrite(at, Uint8Array.of((file.content[at] as number) ^ (1 << bit)))
  }

  scrub(): Scrubbed[] {
    return this.log.inspection.segments.map(({ baseOffset }) =>
      this.world.awaitCall((done) => this.integrity.scrub(baseOffset, {}, done)),
    )
  }

  /** Scrubs the log, and returns the outcome of each repair. */
  repair(...donors: readonly Donor[]): (RepairFailure['kind'] | 'repaired')[] {
    this.scrub()
    return this.integrity.damage.map((damage) =>
      this.world.awaitCall((done) =>
        this.integrity.repair(damage, donors, (failure) => done(null, failure?.kind ?? 'repaired')),
      ),
    )
  }
}
