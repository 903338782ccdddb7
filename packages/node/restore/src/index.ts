export type { TieringNode } from './backup/snapshots.ts'
export { NodeTiering, prepareRehearsal, previewPoints, previewRestore } from './node-tiering.ts'
