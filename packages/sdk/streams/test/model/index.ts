// What the `streams` scenario of the simulator uses.
export { State } from '../../src/run/state/state.ts'
export { startWorker, type Worker } from '../../src/run/worker.ts'
export type { SnapshotStorage } from '../../src/run/state/snapshot-storage.ts'
export type { World } from '../../src/run/world.ts'
export { MemoryDisk } from '../run/memory-disk.ts'
export { type AuditedEvent, AuditedProgram } from './audited.ts'
export { RATES, SimulatedProgram } from './simulated.ts'
export type { Arrival } from './timeline.ts'
