/**
 * A model of a log with unsynced changes, and of a node with one replica: for the scenarios of this package and for the
 * simulator.
 */
export * from './model-log.ts'
export * from './node.ts'
