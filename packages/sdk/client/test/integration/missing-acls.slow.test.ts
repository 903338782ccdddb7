// Runs each kind of client with its documented ACLs minus one. The client must report exactly the missing ACL. After
// the suggested command is run (and the client restarted, if it stopped), no record may be skipped.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  aclsFor,
  type Application,
  type Client,
  findAuthorizationError,
  type NewAcl,
  NonRetriableError,
  text,
} from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { PROCESS } from '../../src/process-world.ts'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'

const cluster = await createTestCluster({ acls: [], properties: QUICK_COORDINATORS, timeoutMs: 60_000 })
const { admin } = cluster.client
afterAll(() => cluster.close())

const LONG_WAIT = { timeout: 60_000, interval: 100 }
const COMMAND =
  /User:(\S+) is not authorized to .*Grant it with: millrace acl add --user \1 --(\S+) (\S+) --allow ([a-z-]+)$/

type Names = Readonly<Record<'input' | 'output' | 'dead' | 'group' | 'id', string>>

interface Scenario {
  readonly application: (names: Names) => Omit<Application, 'user'>
  /**
   * Copies the values of `input` to `output`. Values that begin with `bad` fail if the application has a dead letter
   * topic.
   */
  readonly run: (client: Client, names: Names, signal: AbortSignal) => Promise<void>
}

function copier(client: Client, { output }: Names): (record: { readonly value: string | null }) => Promise<void> {
  const producer = client.producer()
  return async ({ value }) => {
    if (value?.startsWith('bad') === true) throw new NonRetriableError('a bad record')
    await producer.send({ topic: output, value })
  }
}

/** The input for an application that only writes. */
function feed({ input }: Names, signal: AbortSignal): AsyncIterable<{ readonly value: string | null }> {
  return cluster.client.consumer({ assign: [{ topic: input }], value: text, signal })
}

function groupConsumer(protocol: 'classic' | 'consumer'): Scenario {
  return {
    application: ({ input, output, group, dead }) => ({
      kind: 'consumer',
      topics: [input],
      outputs: [output],
      group,
      deadLetterTopic: dead,
    }),
    run: (client, names, signal) =>
      client
        .consumer({ group: names.group, topics: [names.input], protocol, value: text, commitIntervalMs: 50, signal })
        .run({ deadLetter: names.dead, retry: { attempts: 2, delayMs: 1 } }, copier(client, names)),
  }
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a producer': {
    application: ({ output }) => ({ kind: 'producer', topics: [output] }),
    run: async (client, names, signal) => {
      const producer = client.producer()
      for await (const { value } of feed(names, signal)) await producer.send({ topic: names.output, value })
    },
  },
  'a transactional producer': {
    application: ({ output, id }) => ({ kind: 'producer', topics: [output], transactionalId: id }),
    run: async (client, names, signal) => {
      const producer = client.producer({ transactionalId: names.id })
      for await (const { value } of feed(names, signal))
        await producer.transaction((transaction) => transaction.send({ topic: names.output, value }), { retries: 3 })
    },
  },
  'a consumer without a group': {
    application: ({ input }) => ({ kind: 'consumer', topics: [input] }),
    run: async (client, { input, output }, signal) => {
      for await (const { value } of client.consumer({ assign: [{ topic: input }], signal }))
        await cluster.send(output, [{ value }])
    },
  },
  'a member of a classic group': groupConsumer('classic'),
  'a member of a consumer group': groupConsumer('consumer'),
  'a consumer with transactions': {
    application: ({ input, output, group, id }) => ({
      kind: 'consumer',
      topics: [input],
      outputs: [output],
      group,
      transactionalId: id,
    }),
    run: (client, { input, output, group, id }, signal) =>
      client
        .consumer({ group, topics: [input], signal })
        .runInTransactions(client.producer({ transactionalId: id }), (records, transaction) => {
          for (const { value } of records) void transaction.send({ topic: output, value })
        }),
  },
  'a queue worker': {
    application: ({ input, output, group, dead }) => ({
      kind: 'queue',
      topics: [input],
      outputs: [output],
      group,
      deadLetterTopic: dead,
    }),
    run: (client, names, signal) =>
      client
        .queue({ group: names.group, topics: [names.input], value: text, signal })
        .run({ deadLetter: names.dead, retry: { attempts: 1 } }, copier(client, names)),
  },
  'sending back': {
    application: ({ input, output }) => ({ kind: 'send-back', topics: [output], deadLetterTopic: input }),
    run: async (client, { input, output }, signal) => {
      while (!signal.aborted) {
        await client.deadLetters.sendBack(input, { origin: output })
        await sleep(100)
      }
    },
  },
}

/** Restarts the application whenever it stops, and collects its errors and unexpected warnings. */
class Supervisor implements AsyncDisposable {
  readonly complaints: string[] = []
  private readonly stopping = new AbortController()
  private readonly running: Promise<void>

  constructor(user: string, run: (client: Client, signal: AbortSignal) => Promise<void>) {
    this.running = this.supervise(user, run)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stopping.abort()
    await this.running
  }

  private async supervise(user: string, run: (client: Client, signal: AbortSignal) => Promise<void>): Promise<void> {
    const { signal } = this.stopping
    const warn = (code: string, message: string): void => {
      const isAboutBadRecord = code === 'MILLRACE_HANDLER_FAILED' && message.endsWith('NonRetriableError: a bad record')
      const isAboutBusyMachine = code === 'MILLRACE_OUTAGE' && !/authoriz/i.test(message)
      if (!isAboutBadRecord && !isAboutBusyMachine) this.complaints.push(message)
    }
    while (!signal.aborted) {
      await using client = createClientIn(
        { ...PROCESS, warn },
        { ...cluster.login(user).connection, connectTimeoutMs: 60_000 },
      )
      await run(client, signal).catch((error: unknown) => {
        this.complaints.push(findAuthorizationError(error)?.message ?? `another error: ${String(error)}`)
      })
      await sleep(100)
    }
  }
}

/** Parses the ACL from the command that an error message suggests. */
function printedAcl(message: string): NewAcl {
  expect(message).toMatch(COMMAND)
  const [, user, resourceType, resourceName, operation] = COMMAND.exec(message) ?? []
  return { principal: `User:${user}`, resourceType, resourceName, operation } as NewAcl
}

function namesWith(prefix: string): Names {
  const name = (role: string): string => `${prefix}-${role}`
  return { input: name('input'), output: name('output'), dead: name('dead'), group: name('group'), id: name('id') }
}

async function distinctValues(topic: string): Promise<readonly (string | null)[]> {
  return [...new Set((await cluster.records(topic)).map(({ value }) => value))].toSorted((a, b) =>
    `${a}`.localeCompare(`${b}`),
  )
}

let cases = 0

describe.each(Object.entries(SCENARIOS))('%s', (_, { application, run }) => {
  const row = aclsFor({ user: 'app', ...application(namesWith('app')) }).map(({ operation, resourceName }, at) => ({
    operation,
    resourceName,
    at,
  }))
  // Exclude `create` and `alter-configs`, which are used only when the application first starts.
  const whileRunning = row.filter(({ operation }) => operation !== 'create' && operation !== 'alter-configs')
  const all = [
    ...row.map((acl) => ({ ...acl, when: 'from the start' })),
    ...whileRunning.map((acl) => ({ ...acl, when: 'while it runs' })),
    // `denials.slow.test.ts` covers the ACLs with which sending back finds the groups.
  ].filter(({ resourceName }) => resourceName !== '*' && resourceName !== 'kafka-cluster')

  test.concurrent.each(all)(
    'that lacks $operation on $resourceName $when names it, and skips nothing',
    async ({ at, when }) => {
      const user = `app${++cases}`
      const names = namesWith(user)
      const { input, output, dead } = names
      const own = { user, ...application(names) }
      const removed = aclsFor(own)[at] as Required<NewAcl>
      const sent: string[] = []
      const send = async (round: number): Promise<void> => {
        const values = [`bad ${round}`, `good ${round}`]
        const headers = { '__connect.errors.topic': output, '__connect.errors.partition': '0' }
        sent.push(...values)
        await cluster.send(
          input,
          values.map((value, index) => ({
            value,
            headers: { ...headers, '__connect.errors.offset': `${2 * round + index}` },
          })),
        )
      }
      const handled = async (): Promise<void> => {
        const failing = sent.filter((value) => own.deadLetterTopic === dead && value.startsWith('bad'))
        await vi.waitFor(
          async () =>
            expect(await distinctValues(output)).toEqual(sent.filter((value) => !failing.includes(value)).toSorted()),
          LONG_WAIT,
        )
        await vi.waitFor(async () => expect(await distinctValues(dead)).toEqual(failing), LONG_WAIT)
      }
      const remove = async (): Promise<void> => {
        await admin.acls.delete([removed])
        await vi.waitFor(async () => expect(await admin.acls.list(removed)).toEqual([]), LONG_WAIT)
      }
      await admin.createTopics([{ name: input }, { name: output }, { name: dead }])
      await cluster.addApplication(own)
      if (when === 'from the start') await remove()
      await send(0)

      await using supervisor = new Supervisor(user, (client, signal) => run(client, names, signal))
      const { complaints } = supervisor
      if (when === 'while it runs') {
        await handled()
        assert.deepEqual(complaints, [])
        await remove()
        await send(1)
      }
      await vi.waitUntil(() => complaints.length > 0, LONG_WAIT)
      const printed = printedAcl(complaints[0] as string)
      const { principal, resourceType, resourceName, operation, patternType } = removed
      const name =
        patternType === 'prefixed' ? printed.resourceName.slice(0, resourceName.length) : printed.resourceName
      expect({ ...printed, resourceName: name }).toEqual({ principal, resourceType, resourceName, operation })

      await send(2)
      await admin.acls.create([printed])
      await send(3)
      await handled()
      for (const complaint of complaints) expect(printedAcl(complaint)).toEqual(printed)
    },
    180_000,
  )
})

test.each(['partitionOffsets', 'describeTopic'] as const)(
  'a scan of dead letters that loses its ACL before %s asks for read, not describe',
  async (lookup) => {
    const user = `scan-${lookup}`
    const { dead } = namesWith(user)
    const acl = { principal: `User:${user}`, resourceType: 'topic', resourceName: dead, operation: 'read' } as const
    await admin.createTopic({ name: dead })
    await cluster.send(dead, [{ value: 'bad' }])
    await cluster.addApplication({ user, kind: 'consumer', topics: [dead] })
    await using client = createClientIn(PROCESS, cluster.login(user).connection)
    const original = client.admin[lookup].bind(client.admin) as (...args: unknown[]) => Promise<never>
    let lookups = 0
    vi.spyOn(client.admin, lookup).mockImplementation(async (...args: unknown[]) => {
      if (JSON.stringify(args[0]).includes(`"${dead}"`) && ++lookups === 2) {
        await admin.acls.delete([acl])
        await vi.waitUntil(async () => (await admin.acls.list(acl)).length === 0, LONG_WAIT)
      }
      return original(...args)
    })
    await expect(client.deadLetters.list(dead)).rejects.toThrow(`--topic ${dead} --allow read`)
  },
)
