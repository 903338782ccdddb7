export { readIdentity } from './quorum/identity.ts'
export {
  findRunningMember,
  type ForcedQuorum,
  forceQuorum,
  readQuorum,
  type StoredQuorum,
} from './quorum/forced-quorum.ts'
export { createQuorum } from './quorum/quorum.ts'
export { createController } from './controller.ts'
export type { Controller, QuorumFactory } from './controller.ts'
export type * from './quorum/types.ts'
export type * from './health/report.ts'
export { findOlderNodes, mixedVersionsError, registeredNodes } from './older-nodes.ts'
