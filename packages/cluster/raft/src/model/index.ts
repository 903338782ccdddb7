/**
 * A group of machines with simulated disks and messages, and checks of Raft's invariants. The scenarios and the
 * simulator use it.
 */
export * from './disk.ts'
export * from './group.ts'
export * from './invariants.ts'
export * from './member.ts'
export * from './voters-codec.ts'
