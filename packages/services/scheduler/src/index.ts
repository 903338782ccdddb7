export { addSchedulerMetrics } from './metrics.ts'
export { release, releaseAll, type ReleaseOutcome } from './release.ts'
export {
  isOverdue,
  scheduledTargets,
  type ScheduleEntry,
  ScheduleReader,
  type ScheduleReadOptions,
  type ScheduleSummary,
  type UnreadPart,
} from './schedule-reader.ts'
export { type StandaloneDeps, StandaloneScheduler } from './standalone-scheduler.ts'
export { type SchedulerDeps, type ScheduleStatus, TopicScheduler } from './topic-scheduler.ts'
