import { formatAddress, NO_CONTROLLER_FIX } from '@millrace/base'
import { type BrokerDescription, type Client, type ConnectionOptions, findAuthorizationError } from '@millrace/client'
import {
  checkAddresses,
  type ActivityReport,
  checkBackups,
  checkBrokers,
  checkIntegrity,
  checkBucket,
  checkBudgets,
  checkCertificates,
  checkClocks,
  checkControllers,
  checkDisks,
  checkExcludedState,
  checkPartitions,
  checkPermissions,
  type CheckResult,
  checkRequests,
  checkSettings,
  checkTopics,
  checkValidation,
  checkVersions,
  diagnoseRefusal,
  messageAndCommand,
  type NodeReport,
  type ValidationReport,
} from '@millrace/diagnostics'
import { connectionSettings } from '../../client-settings.ts'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { httpAccess, httpGet } from '../../http-access.ts'
import { httpEndpoints, type HttpEndpoint } from '../../http-endpoints.ts'
import { checkGroups } from '../../lag-causes.ts'
import { print, printJson, displayName, terminalWidth } from '../../output.ts'
import { wrapText } from '../../tables.ts'
import { checkRetries, type RetryCheckOptions } from '../../waiting-retries.ts'

const TIMEOUT_MS = 3_000

const MARKS = { ok: 'ok     ', warning: 'WARNING', problem: 'PROBLEM' } as const
const CHECK_WIDTH = 'certificates'.length

/** Checks a cluster as its clients see it. The exit code is 1 if there is a problem; warnings do not change it. */
export async function doctor(options: ClusterOptions): Promise<void> {
  const findings = await runChecks(options, { errorMessages: true })
  for (const finding of findings) {
    if (options.json === true) printJson(finding)
    else print(formatResult(finding))
  }
  if (findings.some(({ severity }) => severity === 'problem')) commandProcess().exitCode = 1
}

/**
 * Runs all checks. If there is a problem with a broker's certificate, returns only the certificate findings, because
 * the other checks would be unable to connect.
 */
export async function runChecks(
  options: ClusterOptions,
  details: RetryCheckOptions = {},
): Promise<readonly CheckResult[]> {
  const connection = await connectionSettings(options)
  const certificates = await certificatesAt(connection.bootstrap, connection)
  if (certificates.some(({ severity }) => severity === 'problem')) return certificates
  return withClient(options, (client) => examine(client, connection, details)).catch(diagnoseRefusal)
}

async function certificatesAt(
  addresses: readonly string[],
  { tls }: ConnectionOptions,
): Promise<readonly CheckResult[]> {
  return tls ? checkCertificates(addresses, tls === true ? {} : tls) : []
}

async function examine(
  client: Client,
  connection: ConnectionOptions,
  details: RetryCheckOptions,
): Promise<readonly CheckResult[]> {
  const { clusterId, brokers } = await client.admin.describeCluster({ includeFenced: true })
  const running = brokers.filter(({ fenced }) => !fenced)
  const addresses = await checkAddresses(running, clusterId, connection)
  const reports = httpAccess(connection).then(async (access) => fetchNodeReports(await httpEndpoints(client, access)))
  const settings = fetchSettings(client, running)
  const health = client.admin.health.describe()
  const logDirs = client.admin.logDirs.describe()
  const controllers = checkControllers(client.admin)
  const hasController = controllers.then(
    (results) => !results.some(isAboutNoController),
    () => true,
  )
  const knownLogDirs = logDirs.catch(() => [])
  const knownHealth = health.catch(() => null)
  // Ignore failures, because free disk space can be checked without the settings and metrics.
  const ofDisks = async () => ({
    settings: await settings.catch(() => new Map()),
    metrics: new Map((await reports.catch(() => [])).map(({ node, metrics }) => [node, metrics])),
  })
  const checks: readonly (readonly [CheckResult['check'], () => Promise<readonly CheckResult[]>])[] = [
    ['certificates', async () => certificatesAt(running.map(formatAddress), connection)],
    ['controllers', () => controllers],
    ['brokers', async () => checkBrokers(await health)],
    [
      'partitions',
      async () =>
        checkPartitions(client.admin, brokers, {
          health: await knownHealth,
          logDirs: await knownLogDirs,
          hasController: await hasController,
        }),
    ],
    ['integrity', () => checkIntegrity(client.admin, running)],
    ['topics', async () => checkTopics(client.admin, await ofDisks())],
    ['versions', async () => checkVersions(await client.admin.features.describe())],
    ['disks', async () => checkDisks(await logDirs, await ofDisks())],
    ['requests', async () => checkRequests(await reports, await knownHealth)],
    ['budgets', async () => checkBudgets(await reports)],
    ['validation', async () => checkValidation(client.admin, await reports)],
    ['groups', async () => checkGroups(client, await reports, { readsKeys: details.errorMessages === true })],
    ['retries', async () => checkRetries(client, await reports, details)],
    ['bucket', async () => checkBucket(await ofDisks())],
    ['backups', async () => checkBackups(await ofDisks())],
    ['backups', async () => checkExcludedState(client.admin, await ofDisks())],
    ['settings', async () => checkSettings(await settings)],
    ['clocks', async () => checkClocks(await reports)],
    ['permissions', () => checkPermissions(client.admin)],
  ]
  const found = await Promise.all(checks.map(([check, run]) => run().catch(notChecked(check))))
  return withCauseFirst([...addresses, ...found.flat()])
}

function isAboutNoController({ fix }: CheckResult): boolean {
  return fix === NO_CONTROLLER_FIX
}

/** Puts a missing controller first. Nobody fences dead brokers then, so their addresses are not to blame. */
function withCauseFirst(findings: readonly CheckResult[]): readonly CheckResult[] {
  const cause = findings.find(isAboutNoController)
  if (cause === undefined) return findings
  const asEffect = (finding: CheckResult): CheckResult =>
    finding.check === 'addresses' && finding.severity === 'problem'
      ? { ...finding, fix: 'Start the broker if it is down. Without a controller, a dead broker stays listed.' }
      : finding
  return [cause, ...findings.filter((finding) => finding !== cause).map(asEffect)]
}

async function fetchSettings({ admin }: Client, brokers: readonly BrokerDescription[]) {
  return new Map(await Promise.all(brokers.map(async ({ id }) => [id, await admin.brokerConfigs(id)] as const)))
}

/**
 * Turns the failure of one check into a finding, so that an unreachable broker does not prevent the remaining checks.
 */
function notChecked(check: CheckResult['check']): (error: Error) => readonly CheckResult[] {
  return (error) => {
    const denial = findAuthorizationError(error)
    const { message, fix } =
      denial === null ? { message: error.message, fix: 'Fix the other problems first.' } : messageAndCommand(denial)
    return [{ check, severity: 'warning', message: `Not checked: ${message}`, fix }]
  }
}

function formatResult({ check, severity, message, fix }: CheckResult): string {
  const start = `${MARKS[severity]} ${check.padEnd(CHECK_WIDTH)} `
  const advice = fix === null ? '' : `${' '.repeat(start.length)}${displayName(fix)}\n`
  // Wrap only the message. The hint may contain a command that the user needs to copy.
  const lines = wrapText(displayName(message), terminalWidth() - start.length, [' '])
  return `${start}${lines.join(`\n${' '.repeat(start.length)}`)}\n${advice}`
}

/**
 * Fetches a report from each node, and never rejects. An unresponsive node's report has no clock reading or metrics.
 */
function fetchNodeReports(
  endpoints: readonly HttpEndpoint[],
): Promise<readonly (NodeReport & ActivityReport & ValidationReport & HttpEndpoint & { readonly metrics: string })[]> {
  return Promise.all(
    endpoints.map(async (endpoint) => {
      const { url, access } = endpoint
      const get = async (path: string) =>
        url === null ? null : httpGet(`${url}${path}`, access, TIMEOUT_MS).catch(() => null)
      const sentMs = Date.now()
      // This route responds at once, whereas /readyz may wait for other nodes.
      const there = Date.parse((await get('/livez'))?.date ?? '')
      const aheadMs = Number.isNaN(there) ? null : there - (sentMs + Date.now()) / 2
      const paths = aheadMs === null ? [] : ['/metrics', '/activity', '/invalid-records']
      const [metrics, activity = null, invalidRecords = null] = await Promise.all(paths.map(get))
      return { ...endpoint, aheadMs, metrics: metrics?.body ?? '', activity, invalidRecords }
    }),
  )
}
