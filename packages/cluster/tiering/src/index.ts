export type * from './format/types.ts'
