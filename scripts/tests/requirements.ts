// The external tools that some tests need. This list only explains skips to the user; each test decides whether to
// skip.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { HAS_SERVERS } from '../../packages/verify/test-servers/src/index.ts'
import { HAS_WINE } from '../../test-e2e/src/compat/windows/wine.ts'
import { HAS_KUBERNETES } from '../../test-e2e/src/harness/kubernetes/cluster.ts'
import { HAS_NPM_REGISTRY } from '../../test-e2e/src/harness/npm-registry.ts'

interface Requirement {
  readonly name: string
  readonly suites: readonly string[]
  readonly isMet: () => boolean
  readonly fix: string
}

function onPath(...programs: readonly string[]): boolean {
  const directories = (process.env['PATH'] ?? '').split(delimiter)
  return programs.every((program) => directories.some((directory) => existsSync(join(directory, program))))
}

function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0
}

const REQUIREMENTS: readonly Requirement[] = [
  { name: 'kcat', suites: ['slow', 'processes'], isMet: () => onPath('kcat'), fix: 'npm run setup -- programs' },
  {
    name: 'Chromium',
    suites: ['slow', 'processes'],
    isMet: () => onPath('chromium'),
    fix: 'npm run setup -- programs',
  },
  { name: 'LibreOffice', suites: ['slow'], isMet: () => onPath('soffice'), fix: 'npm run setup -- programs' },
  {
    name: 'iptables, ip and mkfs.ext4',
    suites: ['processes'],
    isMet: () => onPath('iptables-restore', 'ip', 'mkfs.ext4'),
    fix: 'npm run setup -- programs',
  },
  {
    name: 'network namespaces and loop devices',
    suites: ['processes'],
    isMet: () => process.platform === 'linux' && process.getuid?.() === 0,
    fix: 'run the tests as root on Linux',
  },
  {
    name: 'Helm and Prometheus',
    suites: ['slow', 'processes'],
    isMet: () => onPath('helm', 'prometheus', 'promtool'),
    fix: 'npm run setup -- monitoring',
  },
  {
    name: 'Apache Kafka',
    suites: ['slow', 'processes', 'connectors'],
    isMet: () => onPath('java') && Boolean(process.env['KAFKA_LIBS']),
    fix: 'npm run setup -- kafka',
  },
  {
    name: 'Verdaccio and Yarn',
    suites: ['processes'],
    isMet: () => HAS_NPM_REGISTRY,
    fix: 'npm run setup -- npm-registry',
  },
  { name: 'Kubernetes', suites: ['kubernetes'], isMet: () => HAS_KUBERNETES, fix: 'npm run setup -- kubernetes' },
  { name: 'Wine', suites: ['processes'], isMet: () => HAS_WINE, fix: 'npm run setup -- wine' },
  {
    name: 'a Docker engine',
    suites: ['containers', 'kubernetes'],
    isMet: () => succeeds('docker', 'info'),
    fix: 'npm run setup -- docker',
  },
  {
    name: 'PostgreSQL 12 and 18, MySQL 8.4 and SeaweedFS',
    suites: ['connectors'],
    isMet: () => onPath('micromamba'),
    fix: 'install micromamba',
  },
  {
    name: 'Python',
    suites: ['processes', 'connectors'],
    isMet: () => succeeds('python3', '-c', 'import ensurepip, pip, venv'),
    fix: 'install python3, python3-pip and python3-venv',
  },
  { name: 'Maven', suites: ['processes', 'connectors'], isMet: () => onPath('mvn'), fix: 'install Maven and Java 25' },
  { name: 'Go', suites: ['processes'], isMet: () => onPath('go'), fix: 'install Go' },
  {
    name: 'databases, S3 and OpenSearch',
    suites: ['connectors'],
    isMet: () => HAS_SERVERS,
    fix: 'npm run setup -- servers',
  },
]

/** Returns a message for each requirement of these suites that this machine does not meet. */
export function unmetRequirements(suites: readonly string[]): readonly string[] {
  return REQUIREMENTS.filter(
    (requirement) => requirement.suites.some((suite) => suites.includes(suite)) && !requirement.isMet(),
  ).map(({ name, fix }) => `Tests with ${name} are skipped on this machine. To run them: ${fix}`)
}
