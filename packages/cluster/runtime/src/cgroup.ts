// Reads resource limits directly from the cgroup file system. Node.js reports only the limits of the process's own
// cgroup, and misses even those in some cgroup layouts. The limits of a pod or systemd slice are set on ancestor
// cgroups.
import { readFileSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'

/** The effective limits of a process's cgroups and their ancestors. A limit that is not set is null. */
export interface CgroupLimits {
  readonly memoryBytes: number | null
  /** The CPU quota in cores, such as 1.5. */
  readonly cores: number | null
}

/** The resources available to a process. */
export interface Resources {
  /** The memory limit, or null if the only limit is the machine's memory. */
  readonly memoryBytes: number | null
  /** The number of usable cores, as an integer of at least 1. */
  readonly cores: number
}

/** Returns the text of a file, or an empty string if the file cannot be read. */
type Read = (path: string) => string

/** The resources available to this process. Only Linux has cgroups. */
export function ownResources(): Resources {
  const { memoryBytes, cores } = cgroupLimits(readText)
  return {
    memoryBytes: memoryBytes !== null && memoryBytes < totalmem() ? memoryBytes : null,
    cores: Math.max(1, Math.min(availableParallelism(), Math.floor(cores ?? Infinity))),
  }
}

/** Reads the limits of cgroup v1 and v2. A machine can have both, each with some of the controllers. */
export function cgroupLimits(read: Read): CgroupLimits {
  const numbers = (path: string): number[] => read(path).trim().split(' ').map(Number)
  const unified = cgroupDirectories('', read)
  const memory = [
    // Treat memory.high as a limit too, because above it the kernel throttles the process to a standstill.
    ...unified.flatMap((dir) => [...numbers(`${dir}/memory.max`), ...numbers(`${dir}/memory.high`)]),
    // In cgroup v1, hierarchical_memory_limit includes the ancestor cgroups, which a container cannot see.
    ...cgroupDirectories('memory', read).flatMap((dir) => [
      Number(/^hierarchical_memory_limit (\d+)/m.exec(read(`${dir}/memory.stat`))?.[1]),
      ...numbers(`${dir}/memory.limit_in_bytes`),
    ]),
  ]
  const quotas = [
    ...unified.map((dir) => numbers(`${dir}/cpu.max`)),
    ...cgroupDirectories('cpu', read).map((dir) =>
      ['quota', 'period'].flatMap((of) => numbers(`${dir}/cpu.cfs_${of}_us`)),
    ),
  ]
  return { memoryBytes: lowest(memory), cores: lowest(quotas.map(([quota = 0, period = 0]) => quota / period)) }
}

/** An amount of memory, and the limit at which a process runs out of it. */
export interface MemoryUse {
  readonly usedBytes: number
  readonly limitBytes: number
}

/**
 * Returns the memory of the cgroup that is closest to its limit, or null if none has a limit. It includes other
 * processes, such as the console, but not the page cache, which the kernel reclaims.
 */
export function cgroupMemoryUse(read: Read = readText): MemoryUse | null {
  const uses = [...cgroupDirectories('', read), ...cgroupDirectories('memory', read)].flatMap((dir) => {
    const stat = read(`${dir}/memory.stat`)
    const limits = [
      /^hierarchical_memory_limit (\d+)/m.exec(stat)?.[1],
      read(`${dir}/memory.max`),
      read(`${dir}/memory.high`),
    ]
    const limitBytes = lowest(limits.map(Number))
    const usedBytes = Number(/^(?:anon|total_rss) (\d+)/m.exec(stat)?.[1])
    return limitBytes === null || Number.isNaN(usedBytes) ? [] : [{ usedBytes, limitBytes }]
  })
  return uses.toSorted((a, b) => b.usedBytes / b.limitBytes - a.usedBytes / a.limitBytes)[0] ?? null
}

/** Returns the lowest limit, ignoring the values that mean unlimited: `max`, -1 and nearly 2^63. */
function lowest(values: readonly number[]): number | null {
  const limits = values.filter((value) => value > 0 && value < Number.MAX_SAFE_INTEGER)
  return limits.length === 0 ? null : Math.min(...limits)
}

/**
 * Returns the directories of the process's cgroup and its ancestors. `controller` names a cgroup v1 controller, or is
 * empty for cgroup v2.
 */
function cgroupDirectories(controller: string, read: Read): readonly string[] {
  const group = read('/proc/self/cgroup')
    .split('\n')
    .map((line) => /^\d+:([^:]*):(.*)$/.exec(line))
    .find((parts) => parts?.[1]?.split(',').includes(controller))?.[2]
  if (group === undefined) return []
  return findMounts(controller, read).flatMap(({ root, at }) => {
    // Resolve the path relative to the mount's root, because a container mounts its own cgroup and not the root cgroup.
    const [above, names] = [pathSegments(root), pathSegments(group)]
    if (names.includes('..') || above.some((name, depth) => name !== names[depth])) return []
    const below = names.slice(above.length)
    return [at, ...below.map((_, depth) => [at, ...below.slice(0, depth + 1)].join('/'))]
  })
}

function findMounts(controller: string, read: Read): readonly { readonly root: string; readonly at: string }[] {
  return read('/proc/self/mountinfo')
    .split('\n')
    .flatMap((line) => {
      const [mount = '', system = ''] = line.split(' - ')
      const [, , , root = '', at = ''] = mount.split(' ').map(unescapeOctal)
      const [type, , options = ''] = system.split(' ')
      const fits = controller === '' ? type === 'cgroup2' : type === 'cgroup' && options.split(',').includes(controller)
      return fits ? [{ root, at }] : []
    })
}

/** Decodes the octal escapes that the mount table uses for spaces and backslashes. */
function unescapeOctal(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCodePoint(Number.parseInt(code, 8)))
}

function pathSegments(path: string): readonly string[] {
  return path.split('/').filter((name) => name !== '')
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
