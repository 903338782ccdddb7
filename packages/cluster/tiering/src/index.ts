export type * from './format/types.ts'
export * from './format/keys.ts'
export * from './format/manifest.ts'
