export { runCommandLine } from './command-line.ts'
export { heapFlags } from './heap-flags.ts'
export { applyCluster, exportCluster, loadClusterFile, planCluster } from '@millrace/operations'
export type {
  ApplyOptions,
  ClusterExport,
  ClusterFile,
  ClusterPlan,
  ExportOptions,
  LoadOptions,
  PlannedChange,
  PlanOptions,
} from '@millrace/operations'
