export { PROCESS_CLOCK, type SchedulerClock } from './clock.ts'
export { type SchedulerDeps, type ScheduleStatus, TopicScheduler } from './topic-scheduler.ts'
