/**
 * In-memory models for this package's scenarios and for the simulator: a log that can lose unsynced changes, and a node
 * with one replica.
 */
export * from './model-log.ts'
export * from './node.ts'
