// `@millrace/testing/internal` exports what Millrace's other packages need. It may change in any version.
export { ProcessGroup } from './service/process-group.ts'
