export type {
  PersistentFault,
  DiskCopy,
  DiskFaults,
  FaultBudget,
  Life,
  Network,
  NetworkFaults,
  RaftMirror,
  Schedule,
  SimStorage,
} from './interfaces.ts'
export { createFaultBudget } from './faults/fault-budget.ts'
export type { FaultBudgetOptions } from './faults/fault-budget.ts'
export { createSimStorage } from './disk/sim-storage.ts'
export { CALM, createNetwork } from './network/sim-network.ts'
export type { NetworkParts, SimNetwork } from './network/sim-network.ts'
export { ClientEnd, VirtualStreams } from './network/virtual-streams.ts'
export { drive } from './schedule/drive.ts'
export type { DriveEnd, DriveOptions } from './schedule/drive.ts'
export { EventQueue } from './schedule/event-queue.ts'
export type { Queued } from './schedule/event-queue.ts'
export { guarded } from './schedule/guard.ts'
export { LifeEnded, UncaughtError } from './schedule/life.ts'
export { createSchedule } from './schedule/schedule.ts'
export type { ScheduleOptions, SimSchedule } from './schedule/schedule.ts'
export { SimClock } from './world/clock.ts'
export type { ClockErrors, ProcessClock } from './world/clock.ts'
export { SimLogger } from './world/logger.ts'
export type { LogSink } from './world/logger.ts'
export { VirtualMachine } from './world/machine.ts'
export type { ProcessParts, VirtualMachineParts } from './world/machine.ts'
export { SimTimers } from './world/timers.ts'
export { testWorld } from './world/test-world.ts'
export type { TestWorld } from './world/test-world.ts'
export { VirtualTime } from './world/virtual-time.ts'
export { simWorld } from './world/world.ts'
export type { SimWorldParts } from './world/world.ts'
export { DISK_FAILED } from './faults/disk.ts'
export { CALM_BUCKET, SimBucket } from './bucket/sim-bucket.ts'
export type { BucketFault, BucketFaults, BucketParts } from './bucket/sim-bucket.ts'
