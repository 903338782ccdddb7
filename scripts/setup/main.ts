// `npm run setup` installs the external tools that some tests need. Each part is a script in this directory.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseOptions, refuse } from '../tests/options.ts'

/**
 * The exit code of a setup script that cannot run on this machine. The script's last line of output gives the reason.
 */
const UNAVAILABLE = 3

const PARTS: Readonly<Record<string, string>> = {
  programs: 'kcat, Chromium, LibreOffice, iptables, iproute2 and e2fsprogs, with apt',
  monitoring: 'Helm and Prometheus, which check the files in deploy/; needs apt and micromamba',
  kafka: 'the jars of Apache Kafka, with Maven and JDK 25',
  wine: 'Node for Windows under Wine; needs Linux on x64, with Wine 10 or Debian',
  'npm-registry': 'Verdaccio and Yarn, with npm',
  docker: 'a Docker engine with Compose, and the base image; needs a running engine, or Debian',
  kubernetes: 'the programs of a local Kubernetes, unless MILLRACE_KUBECONFIG is set; needs Debian with cgroup v1',
  servers: 'PostgreSQL, PgBouncer, MySQL, MariaDB, S3 and OpenSearch; needs Docker, or Debian with Go, a JDK and Maven',
}

const USAGE = `npm run setup -- [PART...]     installs what some tests need; without a PART all of it

${Object.entries(PARTS)
  .map(([name, what]) => `  ${name.padEnd(14)}${what}\n`)
  .join('')}
Programs and the Docker engine are installed on the machine, and need root. All else goes into ~/.cache/millrace-tests.
Exit code ${UNAVAILABLE}: nothing has failed, but a part cannot be installed on this machine.`

const { positionals } = parseOptions(USAGE, {})
for (const part of positionals) if (!Object.hasOwn(PARTS, part)) refuse(`There is no part "${part}".\n\n${USAGE}`)

const codes = (positionals.length === 0 ? Object.keys(PARTS) : positionals).map((part) => {
  const { status, error } = spawnSync('bash', [join(import.meta.dirname, part)], { stdio: 'inherit' })
  if (error !== undefined) process.stderr.write(`Cannot run bash, which installs "${part}": ${error.message}\n`)
  return status
})
if (codes.some((code) => code !== 0))
  process.exitCode = codes.every((code) => code === 0 || code === UNAVAILABLE) ? UNAVAILABLE : 1
