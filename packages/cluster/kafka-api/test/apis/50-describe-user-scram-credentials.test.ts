import { ErrorCode } from '@millrace/base'
import { DescribeUserScramCredentialsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { harness } from '../harness.ts'

const KEY = new Uint8Array([7])

function users(names: readonly string[] | null) {
  const { broker, connect } = harness()
  const credential = { salt: KEY, storedKey: KEY, serverKey: KEY, iterations: 8192 }
  broker.image.scramUsers.set('ann', new Map([['SCRAM-SHA-512', credential]]))
  return connect().ask(DescribeUserScramCredentialsApi, 0, { users: names?.map((name) => ({ name })) ?? null })
}

test('all users are listed with their mechanisms and iterations', () => {
  const credentialInfos = [{ mechanism: 2, iterations: 8192 }]
  for (const names of [null, []])
    expect(users(names)).toMatchObject({ errorCode: 0, results: [{ user: 'ann', errorCode: 0, credentialInfos }] })
})

test('a named user without a credential is not found, and one who is named twice is returned once', () => {
  expect(users(['a', 'b', 'a'])).toMatchObject({
    errorCode: 0,
    results: [
      { user: 'a', errorCode: ErrorCode.DUPLICATE_RESOURCE, credentialInfos: [] },
      { user: 'b', errorCode: ErrorCode.RESOURCE_NOT_FOUND, credentialInfos: [] },
    ],
  })
})
