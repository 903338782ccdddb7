import type { Draw } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { SimulatedProgram } from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { Judge } from './judge.ts'
import type { StreamsPlan } from './plan.ts'
import type { Site } from './site.ts'
import type { WorkerMachine } from './worker-machine.ts'
import type { Writer } from './writer.ts'

/** Injects faults into the cluster. */
export interface Brokers {
  killOne(forMs: number): void
  cutPower(forMs: number): void
  /**
   * Starts a new, empty cluster that has a copy of the old cluster's object storage bucket, and redirects the
   * application to the new cluster.
   */
  replace(): void
}

export interface EpisodeDeps {
  readonly plan: StreamsPlan
  readonly program: SimulatedProgram
  readonly site: Site
  readonly draw: Draw
  readonly process: ClientProcess
  readonly client: Client
  readonly machines: readonly WorkerMachine[]
  readonly writer: Writer
  readonly judge: Judge
  readonly brokers: Brokers
}
