// Decides whether a running release can be changed. Each refusal names the steps that work.
import type { PodState } from './probes.ts'
import { ID_DISTANCE, ordinals, type Release, type Shape } from './release.ts'

export interface Change {
  readonly kind: 'upgrade' | 'rollback'
  readonly from: Shape
  readonly to: Release
  /** The state of each pod of `from`. */
  readonly pods: readonly PodState[]
  /** Whether a pod runs more processes than `to` has. It matters only if no pod reports the needed nodes. */
  readonly hasMoreProcesses: boolean
}

export function refusals(change: Change): readonly string[] {
  const rules = [domainRefusal, securityRefusal, quorumRefusal, replicaRefusal, readinessRefusal]
  return rules.flatMap((rule) => rule(change) ?? [])
}

function domainRefusal({ from, to, pods }: Change): string | null {
  if ((from.domain ?? to.domain) === to.domain || !pods.some(({ state }) => state === 'ready')) return null
  return `The pods find each other in ${from.domain}, and this change would make it ${to.domain}. Restore clusterDomain, or use --no-hooks if DNS serves both domains.`
}

function securityRefusal({ from, to, pods }: Change): string | null {
  const isWanted = to.security !== 'none'
  const running = pods.flatMap(({ isSecured }) => isSecured ?? [])
  if (Math.max(from.nodes, to.nodes) === 1 || running.length === 0 || running.includes(isWanted)) return null
  return `TLS cannot be turned ${isWanted ? 'on' : 'off'} pod by pod, because nodes with and without it cannot connect. Stop all pods with "kubectl --namespace ${to.namespace} delete statefulset ${to.name} --cascade=foreground", which keeps the volumes, and repeat this command a minute later.`
}

function quorumRefusal({ from, to, pods }: Change): string | null {
  const kept = Math.min(from.controllers, to.nodes)
  if (to.controllers !== kept)
    return `The release has ${from.controllers} controllers, and this change would make it ${to.controllers}. Set controllers=${kept}; all further pods are brokers.`
  const reported = pods.flatMap(({ needed }) => needed?.voters ?? [])
  const ids = ordinals(from.controllers).map((at) => at + 1)
  const lost = ids.filter((id) => id > to.nodes && (reported.length === 0 || reported.includes(id)))
  if (lost.length === 0) return null
  return `nodes=${to.nodes} would stop voters of the quorum. First run: ${commands('quorum remove-controller', lost)}`
}

function replicaRefusal({ from, to, pods, hasMoreProcesses }: Change): string | null {
  const values = `nodes=${to.nodes} with processes=${to.processes}`
  if (pods.every(({ needed }) => needed === undefined))
    return to.nodes < from.nodes || hasMoreProcesses
      ? `${values} removes brokers, and no pod can tell whether they have replicas. Keep the current numbers until the pods are ready.`
      : null
  const isRemoved = (id: number): boolean => {
    const pod = id % ID_DISTANCE
    return pod <= from.nodes && (pod > to.nodes || (to.processes !== 'auto' && id > to.processes * ID_DISTANCE))
  }
  const lost = [...new Set(pods.flatMap(({ needed }) => needed?.brokers ?? []))].filter(isRemoved)
  if (lost.length === 0) return null
  return `${values} would stop brokers that have replicas. First run: ${commands('cluster drain', lost)}`
}

function readinessRefusal({ kind, from, to, pods }: Change): string | null {
  // A rollback usually repairs a broken pod, and a single pod has no quorum to protect.
  if (kind === 'rollback' || from.nodes === 1) return null
  if (pods.slice(0, to.nodes).every(({ state }) => state === 'ready')) return null
  return 'The upgrade would stop another pod. Repair the pods above, and upgrade again. If this upgrade is the repair, run it with --no-hooks.'
}

function commands(command: string, ids: readonly number[]): string {
  return ids
    .toSorted((a, b) => a - b)
    .map((id) => `millrace ${command} ${id}`)
    .join(' && ')
}
