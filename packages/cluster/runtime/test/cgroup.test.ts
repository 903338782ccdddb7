import { describe, expect, it } from 'vitest'
import { type CgroupLimits, cgroupLimits, cgroupMemoryUse } from '../src/cgroup.ts'

const AT = '/sys/fs/cgroup'
const NO_LIMIT = '9223372036854771712'

const unified = (root: string, at = AT): string => `30 25 0:26 ${root} ${at} rw shared:4 - cgroup2 cgroup2 rw`
const legacy = (root: string, names: string): string =>
  `31 25 0:27 ${root} ${AT}/${names} ro - cgroup cgroup rw,${names}`

function reader(groups: string[], mounts: string[], files: Record<string, string>): (path: string) => string {
  const all = new Map(Object.entries(files).map(([path, text]) => [`${AT}/${path}`, text]))
  all.set('/proc/self/cgroup', groups.join('\n')).set('/proc/self/mountinfo', mounts.join('\n'))
  return (path) => (all.has(path) ? `${all.get(path)}\n` : '')
}

const limitsOf = (...layout: Parameters<typeof reader>): CgroupLimits => cgroupLimits(reader(...layout))

it('the memory in use is that of the fullest control group, without the page cache', () => {
  const v2 = {
    'pod/memory.max': '2000',
    'pod/memory.stat': 'anon 1900\nfile 100',
    'pod/node/memory.max': '1000',
    'pod/node/memory.stat': 'anon 500\nfile 100',
  }
  expect(cgroupMemoryUse(reader(['0::/pod/node'], [unified('/')], v2))).toEqual({ usedBytes: 1900, limitBytes: 2000 })
  const v1 = (limit: string) =>
    reader(['4:memory:/'], [legacy('/', 'memory')], {
      'memory/memory.stat': `hierarchical_memory_limit ${limit}\ntotal_cache 700\ntotal_rss 300`,
    })
  expect(cgroupMemoryUse(v1('1000'))).toEqual({ usedBytes: 300, limitBytes: 1000 })
  expect(cgroupMemoryUse(v1(NO_LIMIT))).toBeNull()
})

describe('the limits of control groups', () => {
  it('are read in a container with cgroup v2', () => {
    const files = { 'memory.max': '536870912', 'memory.high': 'max', 'cpu.max': '150000 100000' }
    expect(limitsOf(['0::/'], [unified('/')], files)).toEqual({ memoryBytes: 2 ** 29, cores: 1.5 })
  })

  it('are the lowest of all groups above the process', () => {
    const files = {
      'pod/memory.max': '2000',
      'pod/cpu.max': '200000 100000',
      'pod/node/memory.max': 'max',
      'pod/node/memory.high': '3000',
      'pod/node/cpu.max': 'max 100000',
      'other/memory.max': '1000',
    }
    expect(limitsOf(['0::/pod/node'], [unified('/')], files)).toEqual({ memoryBytes: 2000, cores: 2 })
  })

  it('are read in a container with cgroup v1, which sees only its own group', () => {
    const groups = ['5:cpuset:/', '4:memory:/pod/a\\x2db', '3:cpu,cpuacct:/pod/a\\x2db', '0::/']
    const root = '/pod/a\\134x2db'
    const mounts = [
      legacy('/', 'cpuset'),
      legacy(root, 'memory'),
      legacy(root, 'cpu,cpuacct'),
      unified('/', `${AT}/unified`),
    ]
    const files = {
      'memory/memory.limit_in_bytes': NO_LIMIT,
      'memory/memory.stat': 'cache 1\nhierarchical_memory_limit 4096',
      'cpu,cpuacct/cpu.cfs_quota_us': '50000',
      'cpu,cpuacct/cpu.cfs_period_us': '100000',
    }
    expect(limitsOf(groups, mounts, files)).toEqual({ memoryBytes: 4096, cores: 0.5 })
  })

  it('are absent if no group sets a limit, if a different group is mounted, or on other operating systems', () => {
    const none = { memoryBytes: null, cores: null }
    const files = {
      'memory/memory.limit_in_bytes': NO_LIMIT,
      'cpu/cpu.cfs_quota_us': '-1',
      'cpu/cpu.cfs_period_us': '100000',
    }
    expect(limitsOf(['2:memory:/', '1:cpu:/'], [legacy('/', 'memory'), legacy('/', 'cpu')], files)).toEqual(none)
    expect(limitsOf(['0::/mine'], [unified('/other')], { 'memory.max': '1000' })).toEqual(none)
    expect(cgroupLimits(() => '')).toEqual(none)
  })
})
