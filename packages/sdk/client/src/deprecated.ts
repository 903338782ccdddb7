// Deprecated exports, kept for backward compatibility. The deprecation tag is repeated for each name, because editors
// only recognize a tag directly before the name.
export {
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  topicOrigin,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  type TopicOrigin,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  createClientIn,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  CONNECTION_FIELDS,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  pickConnection,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  grantCommand,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  APPLICATION_ACLS,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  refusedSecurity,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  passwordOrToken,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  type ClientSocket,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  type ClientTimer,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  type ClientWorld,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/client/internal`. */
  type SocketHandler,
} from './internal.ts'
