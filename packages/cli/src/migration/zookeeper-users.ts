import type { ScramMechanism, StoredScramCredential } from '@millrace/client'

/** A line of `kafka-configs.sh --zookeeper … --describe --entity-type users`. Quotas are in the same list as credentials. */
const USER = /^Configs for user-principal '(.*)' are (.*)/
const CREDENTIAL =
  /(SCRAM-SHA-(?:256|512))=(?:salt=([^,]+),stored_key=([^,]+),server_key=([^,]+),iterations=(\d{4,}))?/g

/** The credentials that a line has about a user of a cluster with ZooKeeper; none for other lines. Throws if one is incomplete. */
export function zooKeeperCredentials(line: string): readonly StoredScramCredential[] {
  const [, user = '', settings = ''] = USER.exec(line) ?? []
  return [...settings.matchAll(CREDENTIAL)].map(
    ([, mechanism, salt = '', storedKey = '', serverKey = '', iterations]) => {
      if (iterations === undefined) throw new Error(`the credential of ${user} for ${mechanism} is cut off`)
      return {
        user,
        mechanism: mechanism as ScramMechanism,
        iterations: Number(iterations),
        salt: Buffer.from(salt, 'base64'),
        storedKey: Buffer.from(storedKey, 'base64'),
        serverKey: Buffer.from(serverKey, 'base64'),
      }
    },
  )
}
