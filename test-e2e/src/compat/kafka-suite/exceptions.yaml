# The tests of Apache Kafka that do not pass on Millrace, with the reasons. The reasons are model-labelled.
#
# kind      difference: Millrace behaves differently. `manual` quotes the sentence of kafka-compatibility.md that says so,
#             or `row` adds a situation, Kafka's behavior and Millrace's to that page.
#           internals: the test needs the objects, files, metrics, private requests or timing of Kafka's servers.
#           wording: the test needs the text of Kafka's messages.
#           client: the test is about the client's own logic, and needs nothing of a broker that other tests do not.
#           runner: the test needs software or time that the runner does not give it.
# failed    These cases must fail. A pattern is Class or Class#method, with * for any text, and optional case numbers.
# wording   These cases must run to their end, and differ only in texts.
# leftOut   These methods do not run.

- kind: difference
  manual: One replica, however many brokers there are.
  reason: The tests expect one replica, or that a single in-sync replica accepts writes and is the only eligible leader.
  failed:
    - AutoTopicCreationTest#testAutoCreateTopicWithDefaultConfig
    - ConsumerIntegrationTest#testLeaderEpoch
    - CreateTopicsRequestTest#testValidCreateTopicsRequests
    - DynamicBrokerReconfigurationTest#testUncleanLeaderElectionEnable
    - PlaintextAdminIntegrationTest#testCreateDeleteTopics
    - PlaintextAdminIntegrationTest#testElectUncleanLeadersAndNoop
    - PlaintextAdminIntegrationTest#testElectUncleanLeadersForAllPartitions
    - PlaintextAdminIntegrationTest#testElectUncleanLeadersForManyPartitions
    - PlaintextAdminIntegrationTest#testElectUncleanLeadersForOnePartition

- kind: difference
  manual: One replica, however many brokers there are.
  reason: A commit needs both replicas of the offsets, so the result depends on whether the stopped broker has one for the random group ID.
  leftOut:
    - DescribeConsumerGroupTest#testDescribeConsumerGroupWithoutLeaders

- kind: difference
  manual: Kerberos (GSSAPI), delegation tokens
  leftOut:
    - "*DelegationToken*"
    - "*#*DelegationToken*"
    - "*Gssapi*"
    - SaslSslAdminIntegrationTest
    - SaslSslConsumerTest
    - SaslPlaintextConsumerTest
    - SaslMultiMechanismConsumerTest
    - MultipleListenersWith*
    - UserQuotaTest

- kind: difference
  manual: Streams groups, two-phase commit
  failed:
    - KStreamRepartitionIntegrationTest 2,4
    - StreamsUncaughtExceptionHandlerIntegrationTest 2
    - SmokeTestDriverIntegrationTest* 1
    - EosIntegrationTest#shouldBeAbleToCommitMultiplePartitionOffsets 2
    - EosIntegrationTest#shouldBeAbleToCommitToMultiplePartitions 2
    - EosIntegrationTest#shouldBeAbleToPerformMultipleTransactions 2
    - EosIntegrationTest#shouldBeAbleToRestartAfterClose 2
    - EosIntegrationTest#shouldBeAbleToRunWithEosEnabled 2
    - EosIntegrationTest#shouldBeAbleToRunWithTwoSubtopologies 2
    - EosIntegrationTest#shouldBeAbleToRunWithTwoSubtopologiesAndMultiplePartitions 2
    - EosIntegrationTest#shouldCheckpointRestoredOffsetsWhenClosingCleanDuringRestoring 3,4
    - EosIntegrationTest#shouldCommitCorrectOffsetIfInputTopicIsTransactional 2
    - EosIntegrationTest#shouldNotCommitActiveTasksWithPendingInputIfRevokedTaskDidNotMakeProgress 2
    - EosIntegrationTest#shouldNotViolateEosIfOneTaskFails 3,4
    - EosIntegrationTest#shouldNotViolateEosIfOneTaskFailsWithState 3,4
    - EosIntegrationTest#shouldNotViolateEosIfOneTaskGetsFencedUsingIsolatedAppInstances 3,4
    - EosIntegrationTest#shouldWriteLatestOffsetsToCheckpointOnShutdown 3,4
    - HandlingSourceTopicDeletionIntegrationTest#shouldThrowErrorAfterSourceTopicDeleted 2
    - InternalTopicIntegrationTest#shouldCompactAndDeleteTopicsForWindowStoreChangelogs 1
    - InternalTopicIntegrationTest#shouldCompactTopicsForKeyValueStoreChangelogs 1
    - InternalTopicIntegrationTest#shouldGetToRunningWithWindowedTableInFKJ 1
    - JoinWithIncompleteMetadataIntegrationTest#testShouldAutoShutdownOnJoinWithIncompleteMetadata 2
    - RestoreIntegrationTest#shouldInvokeUserDefinedGlobalStateRestoreListener 1
    - RestoreIntegrationTest#shouldProcessDataFromStoresWithLoggingDisabled 1
    - RestoreIntegrationTest#shouldRecordRestoreMetrics 1
    - RestoreIntegrationTest#shouldRecycleStateFromStandbyTaskPromotedToActiveTaskAndNotRestore 1
    - RestoreIntegrationTest#shouldRestoreNullRecord 1
    - RestoreIntegrationTest#shouldRestoreStateFromChangelogTopic 1
    - RestoreIntegrationTest#shouldRestoreStateFromSourceTopicForGlobalTable 1
    - RestoreIntegrationTest#shouldRestoreStateFromSourceTopicForReadOnlyStore 1
    - RestoreIntegrationTest#shouldSuccessfullyStartWhenLoggingDisabled 1
    - StandbyTaskCreationIntegrationTest#shouldCreateStandByTasksForMaterializedAndOptimizedSourceTables 1
    - StandbyTaskCreationIntegrationTest#shouldNotCreateAnyStandByTasksForStateStoreWithLoggingDisabled 1
    - GroupsCommandTest#testGroupCommand
    - PlaintextAdminIntegrationTest#testListGroups
  leftOut:
    - "*StreamsGroup*"
    - "*#*StreamsGroup*"
    - RebalanceProtocolMigrationIntegrationTest*

- kind: difference
  reason: These tests expect every API and version of Kafka, including those of delegation tokens and the share coordinator.
  manual: The APIs are not advertised.
  failed:
    - api.AuthorizerIntegrationTest#testAuthorizationWithTopicExisting
    - api.AuthorizerIntegrationTest#testAuthorizationWithTopicNotExisting
    - ApiVersionsRequestTest#testApiVersionsRequestValidationV0
    - SaslApiVersionsRequestTest#testApiVersionsRequestBeforeSaslHandshakeRequest
    - SaslApiVersionsRequestTest#testApiVersionsRequestWithUnsupportedVersion
  wording:
    - BrokerApiVersionsCommandTest#testBrokerApiVersionsCommandOutput

- kind: difference
  manual: brokers do not collect client metrics
  failed:
    - PlaintextAdminIntegrationTest#testListClientMetricsResources
    - PlaintextAdminIntegrationTest#testListConfigResources
    - ConfigCommandIntegrationTest#testClientMetricsConfigUpdate
    - ConfigCommandIntegrationTest#testNullStatusOnKraftCommandAlterClientMetrics
  leftOut:
    - ClientTelemetryTest#testClientInstanceId
    - ClientTelemetryTest#testIntervalMsParser
    - KafkaStreamsTelemetryIntegrationTest

- kind: difference
  manual: Loggers of Java classes
  failed:
    - PlaintextAdminIntegrationTest#testDescribeConfigsForLog4jLogLevels
    - PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevels
    - PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsCanResetLoggerToCurrentRoot
    - PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsDoesNotWorkWithInvalidConfigs
    - ConfigCommandIntegrationTest#testBrokerLoggerConfigUpdate

- kind: difference
  reason: The tests send requests to a controller. Some also need metadata.version or client metrics.
  manual: "`--bootstrap-controller`"
  failed:
    - DescribeFeaturesTest#testSendRequestToWrongNodeType
    - DescribeFeaturesTest#testUnstableApiVersions
    - StaticBrokerConfigTest#testInternalConfigsDoNotReturnForDescribeConfigs
    - StaticBrokerConfigTest#testTopicConfigsGetImpactedIfStaticConfigsAddToBroker
    - StaticBrokerConfigTest#testTopicConfigsGetImpactedIfStaticConfigsAddToController
    - ApiVersionsRequestTest#testApiVersionsRequestThroughControllerListener
    - ApiVersionsRequestTest#testApiVersionsRequestValidationV0ThroughControllerListener
    - CordonedLogDirsIntegrationTest#testUpdateCordonedDirsViaController
    - FeatureCommandTest#testDescribeWithUnstableApiVersions
    - MetadataQuorumCommandTest#testOnlyOneBrokerAndOneController
  leftOut:
    - BootstrapControllersIntegrationTest#test*By*Controller*
    - BootstrapControllersIntegrationTest#testDescribeConfigs
    - BootstrapControllersIntegrationTest#testPutControllersInBootstrapBrokersConfig
    - BootstrapControllersIntegrationTest#testQuotaConfigsIsReadOnlyShouldBeFalse
    - BootstrapControllersIntegrationTest#testUsingBootstrapControllersOnUnsupportedAdminApi
    - "*#*WithBootstrapController*"
    - "*#*AndBootstrapController*"
    - AclCommandTest#testAclCliWithMisusingBootstrapControllerToServer

- kind: difference
  reason: The test expects voters without directory IDs. Its second half needs --bootstrap-controller.
  manual: "`kraft.version` is always 1"
  failed:
    - MetadataQuorumCommandTest#testDescribeQuorumStatusSuccessful

- kind: difference
  manual: Java plugins in the broker
  failed:
    - EndToEndClusterIdTest
    - ConsumerIntegrationTest#testRackAwareAssignment
  leftOut:
    - "*WithPolic*"
    - CustomQuotaCallbackTest
    - MonitorablePluginsIntegrationTest
    - Group*Authoriz*Test
    - Ssl*EndToEndAuthorizationTest
    - SaslPlainSslEndToEndAuthorizationTest
    - SslAdminIntegrationTest
    - AlterUserScramCredentialsRequestNotAuthorizedTest
    - KafkaMetric*Reporter*Test
    - DynamicBrokerReconfigurationTest#testMetricsReporterUpdate
    - DynamicBrokerReconfigurationTest#testUpdatesUsingConfigProvider
    - ShareConsumerRackAwareTest*
    - RemoteTopicCrudTest
    - ListOffsetsRequestWithRemoteStoreTest
    - GetOffsetShellTest#testGetOffsetsBy*TieredSpec
    - GetOffsetShellTest#testGetOffsetsByEarliestLocalSpec

- kind: difference
  row:
    - "`OAUTHBEARER` is enabled without a way to verify tokens"
    - Unsigned tokens are accepted.
    - The node requires `sasl.oauthbearer.jwks.endpoint.url`.
  leftOut:
    - SaslOAuthBearerSslEndToEndAuthorizationTest

- kind: difference
  manual: The feature `metadata.version`
  failed:
    - MetadataVersionIntegrationTest
    - BootstrapControllersIntegrationTest#testDescribeFeatures
    - AlterUserScramCredentialsRequestTest#testMetadataVersionTooLow
    - ApiVersionsRequestTest#testApiVersionsRequest
    - ApiVersionsRequestTest#testApiVersionsRequestIncludesUnreleasedApis
    - ApiVersionsResponseIntegrationTest
    - CordonedLogDirsIntegrationTest#testFeatureNotEnabled*
    - FeatureCommandTest#testDescribeWithKRaft
    - FeatureCommandTest#testDescribeWithUnstableFeatureVersions
    - FeatureCommandTest#test*WithReleaseVersion
    - FeatureCommandTest#testUpgradeMetadataVersionWithKraft
  wording:
    - FeatureCommandTest#testDowngradeMetadataVersionWithKRaft

- kind: difference
  manual: Turning off a group protocol
  failed:
    - ConsumerIntegrationTest#testAsyncConsumerWithConsumerProtocolDisabled
    - ConsumerGroupDescribeRequestTest#*WhenFeatureFlagNotEnabled
    - ConsumerGroupHeartbeatRequestTest*#*IsInaccessibleWhen*
    - Share*#*IsInAccessibleWhenConfigsDisabled

- kind: difference
  manual: Security settings cannot be changed with `kafka-configs`
  failed:
    - ConfigCommandIntegrationTest#testDynamicBrokerConfigUpdateUsingKraft
    - ConfigCommandIntegrationTest#testUpdatePerBrokerConfigWithListenerNameInKRaftThenShouldSuccessful
  leftOut:
    - DynamicBrokerReconfigurationTest#testConfigDescribeUsingAdminClient
    - DynamicBrokerReconfigurationTest#test*StoreAlter
    - DynamicBrokerReconfigurationTest#testServersCanStartWithInvalidStaticConfigsAndValidDynamicConfigs

- kind: difference
  manual: Adding or removing a listener needs a restart.
  leftOut:
    - DynamicBrokerReconfigurationTest#testReconfigureRemovedListener

- kind: difference
  manual: It is computed immediately.
  failed:
    - api.AuthorizerIntegrationTest#testConsumerGroupHeartbeatWithRegex
    - api.AuthorizerIntegrationTest#testConsumerGroupHeartbeatWithRegexWithDifferentMemberAcls
    - ConsumerGroupHeartbeatRequestTest*#testConsumerGroupHeartbeatWithRegularExpression
    - ConsumerProtocolMigrationTest$WithAssignmentBatchingDisabledTest#testUpgradeMigrationPolicy

- kind: difference
  manual: The assignors may choose other partitions than Kafka's.
  failed:
    - ConsumerGroupHeartbeatRequestTest*#testConsumerGroupHeartbeatRebalance

- kind: difference
  reason: The runner sets Kafka's default, which the test then finds to be a static setting. It also compares a message.
  manual: Default heartbeat interval
  failed:
    - PlaintextAdminIntegrationTest#testIncrementalAlterAndDescribeGroupConfigs

- kind: difference
  manual: "`transaction.version=2`"
  failed:
    - TransactionsExpirationTest#testTransactionAfterProducerIdExpiresWithTV1

- kind: difference
  manual: "`ListTransactions` with a duration above 0"
  failed:
    - PlaintextAdminIntegrationTest#testListTransactions

- kind: difference
  row:
    - A Metadata request starts the automatic creation of a topic
    - "`UNKNOWN_TOPIC_OR_PARTITION`"
    - "`LEADER_NOT_AVAILABLE`, which every client retries. KafkaJS does not retry Kafka's error."
  failed:
    - MetadataRequestTest#testAutoTopicCreation
    - MetadataRequestTest#testAutoCreateTopicWithInvalidReplicationFactor

- kind: difference
  reason: The result depends on whether the broker stops before it has created the log.
  row:
    - Unclean elections are enabled, and the only running replica has lost its log directory or never had a log
    - It is elected, and all records are lost.
    - An operator must request the election, as with `millrace topic elect --unclean`.
  leftOut:
    - ClientRebootstrapTest#testProducerRebootstrap

- kind: difference
  reason: The result depends on whether the client connects within that time.
  row:
    - A broker has stopped or is fenced
    - Metadata responses omit it.
    - They list it for 3 more seconds, so that librdkafka finds the new leaders sooner.
  leftOut:
    - ClientRebootstrapTest#testAdminRebootstrapDisabled

- kind: difference
  reason: The tests draw a directory at random, and look at once.
  row:
    - A log directory was requested for a partition before it existed
    - The partition is created there.
    - It moves there about a second after its creation.
  leftOut:
    - PlaintextAdminIntegrationTest#testAlterReplicaLogDirs
    - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequest

- kind: difference
  reason: The test names a relative directory. Kafka rejects the topic first, and Millrace does not find the directory.
  row:
    - A replica of a topic with a very long name is moved to another log directory
    - "`INVALID_TOPIC_EXCEPTION`"
    - It is treated like any other.
  failed:
    - PlaintextAdminIntegrationTest#testLongTopicNames

- kind: difference
  row:
    - A dynamic broker setting is invalid, such as an unknown path in `cordoned.log.dirs`
    - "`INVALID_REQUEST`"
    - "`INVALID_CONFIG`. Millrace's client takes Kafka's error for a stopped broker to mean that it must wait for that broker."
  failed:
    - CordonedLogDirsIntegrationTest#testCordonUnknownLogDirs

- kind: difference
  reason: The test also expects that listeners and security settings can be changed.
  row:
    - A broker's settings are listed
    - They are Kafka's.
    - Millrace's own settings are listed too.
  failed:
    - PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs

- kind: difference
  row:
    - The level of the root logger is deleted
    - "`INVALID_REQUEST`"
    - It returns to the configured level, so a script can undo its change without knowing that level.
  failed:
    - PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsCannotResetRootLogger

- kind: difference
  row:
    - "`replica.fetch.max.bytes` is lowered to slow down a throttled reassignment"
    - It limits each fetch.
    - It has no effect, so a small partition can be copied before the throttle applies.
  failed:
    - TopicCommandTest#testDescribeUnderReplicatedPartitionsWhenReassignmentIsInProgress

- kind: difference
  row:
    - A fetch reaches its size limit inside a batch
    - The response ends with a part of that batch.
    - The response has only whole batches.
  failed:
    - FetchRequestTest#testBrokerRespectsPartitionsOrderAndSizeLimits

- kind: difference
  reason: The result depends on how soon the topic is created.
  row:
    - A group request arrives before `__consumer_offsets` exists
    - "`NOT_COORDINATOR`, until a client looks for the coordinator"
    - The request starts the creation of the topic.
  leftOut:
    - OffsetFetchRequestTest#testGroupErrors

- kind: difference
  row:
    - A response lists groups or their members
    - Their order is unspecified.
    - Their order can differ from Kafka's.
  failed:
    - ConsumerGroupDescribeRequestTest#testConsumerGroupDescribeWithNewGroupCoordinator
    - ListGroupsRequestTest#testListGroupsWithNewConsumerGroupProtocol

- kind: difference
  row:
    - A KIP-848 group is rebalancing
    - Members keep their heartbeat interval.
    - The interval drops to 500 ms, or to 10 ms per member in groups of over 50.
  failed:
    - ConsumerProtocolMigrationTest*#testOnlineMigrationWith*AssignmentStrategy*

- kind: difference
  row:
    - A classic group is created
    - A record of the empty group, with generation 0, is written to `__consumer_offsets`.
    - Its first record there is that of generation 1.
  failed:
    - ConsoleConsumerTest#testGroupMetadataMessageFormatter

- kind: difference
  row:
    - A share group gains members or topics
    - Its epoch rises once more when new partitions have their state. Several changes can share one assignment.
    - Its epoch rises once for each change, so the values differ.
  failed:
    - ShareGroupHeartbeatRequestTest#testPartitionAssignmentWithChangingTopics
    - ShareGroupHeartbeatRequestTest#testShareGroupHeartbeatWithMultipleMembers
    - ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testGroupCoordinatorChange
    - ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testMemberLeavingAndRejoining
    - ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testPartitionAssignmentWithChangingTopics
    - ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testShareGroupHeartbeatIsAccessibleWhenShareGroupIsEnabled
    - ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testShareGroupHeartbeatWithMultipleMembers

- kind: difference
  row:
    - A share group has fetched from a partition that is still empty
    - It stores no start offset yet, so none is described.
    - It stores the start offset 0, so that a new leader does not skip the first records.
  failed:
    - ShareConsumerTest#testDescribeShareGroupOffsetsForEmptySharePartition

- kind: difference
  row:
    - A share group has a delivery limit of 2, and records are delivered again
    - They arrive together, so one that crashes the consumer ends the last attempt of all.
    - Each arrives alone, as every last attempt does.
  failed:
    - ShareConsumerTest#testFetchWithThrottledDeliveryBatchesWithDecreasedDeliveryLimit
    - ShareFetchAcknowledgeRequestTest#testShareAcknowledgeRequestMaxDeliveryAttemptExhausted

- kind: difference
  row:
    - A share fetch reaches a transaction marker
    - The consumer acquires and acknowledges its offset.
    - The broker skips it.
  failed:
    - ShareConsumerTest#testAlterReadCommittedToReadUncommittedIsolationLevelWithRe*Ack

- kind: difference
  reason: Only the test's brokers have an authorizer, and its setup creates a topic without the permission to do so.
  row:
    - A broker forwards a request to the controller
    - The controller's authorizer checks it.
    - The broker's authorizer checks it.
  failed:
    - DescribeUserScramCredentialsRequestNotAuthorizedTest

- kind: internals
  reason: The test calls methods of the broker's Java objects.
  failed:
    - DeleteTopicTest#testDeleteTopicWithCleaner
    - BootstrapControllersIntegrationTest#testIncrementalAlterConfigs
    - ProducerIdExpirationTest#testDynamicProducerIdExpirationMs
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithConsumerGroupDeleted
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithConsumerGroupMemberJoiningAndLeaving
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedConsumerGroup
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedConsumerGroupAndTombstoneRemoved
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedSimpleConsumerGroup
    - GroupCoordinatorIntegrationTest#testCoordinatorFailoverCompactingPartitionWithManualOffsetCommitsAndConsumerGroupMemberUnsubscribingAndResubscribing
    - GroupCoordinatorIntegrationTest#testGroupCoordinatorPropagatesOffsetsTopicCompressionCodec
    - PlaintextAdminIntegrationTest#testCreateTopicsReturnsConfigs
    - PlaintextAdminIntegrationTest#testGroupConfigEvaluatedAfterBrokerRestart
    - TransactionsTest#testBumpTransactionalEpochWithTV2Disabled
    - TransactionsTest#testBumpTransactionalEpochWithTV2Enabled
    - TransactionsTest#testFailureToFenceEpoch
    - TransactionsTest#testRecoveryFromEpochOverflow
    - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestErrorCode
    - DescribeLogDirsRequestTest#testDescribeLogDirsRequest
    - DynamicConfigChangeTest#testBrokerIdConfigChangeAndDelete
    - DynamicConfigChangeTest#testClientIdQuotaConfigChange
    - DynamicConfigChangeTest#testDefaultAndBrokerIdConfigChange
    - DynamicConfigChangeTest#testDefaultBrokerIdConfigChangeAndDelete
    - DynamicConfigChangeTest#testDefaultClientIdQuotaConfigChange
    - DynamicConfigChangeTest#testDefaultUserClientIdQuotaConfigChange
    - DynamicConfigChangeTest#testDefaultUserQuotaConfigChange
    - DynamicConfigChangeTest#testDynamicGroupConfigChange
    - DynamicConfigChangeTest#testDynamicShareGroupConfigChange
    - DynamicConfigChangeTest#testDynamicTopicConfigChange
    - DynamicConfigChangeTest#testIpQuotaConfigChange
    - DynamicConfigChangeTest#testIpQuotaInitialization
    - DynamicConfigChangeTest#testUserClientIdQuotaChange
    - DynamicConfigChangeTest#testUserQuotaConfigChange
    - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampAfterTruncate
    - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithEmptyLog
    - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithUnorderedTimestamps
    - LogOffsetTest#testGetOffsetsAfterDeleteRecords
    - LogOffsetTest#testGetOffsetsBeforeEarliestTime
    - LogOffsetTest#testGetOffsetsBeforeLatestTime
    - LeaderEpochIntegrationTest#shouldAddCurrentLeaderEpochToMessagesAsTheyAreWrittenToLeader
    - LeaderEpochIntegrationTest#shouldIncreaseLeaderEpochBetweenLeaderRestarts
    - MinInSyncReplicasConfigTest#testDefaultKafkaConfig
    - ClientQuotasRequestTest#testAlterIpQuotasRequest
    - DynamicConfigChangeTest#testDynamic*CoordinatorConfigChange
    - ConfigCommandIntegrationTest#testUpdateBrokerConfigNotAffectedByInvalidConfig
  leftOut:
    - AuthorizerTest
    - ControllerMutationQuotaTest#testSetUnsetQuota
    - DynamicConnectionQuotaTest
    - DynamicNumNetworkThreadsTest
    - DynamicBrokerReconfigurationTest#testConsecutiveConfigChange
    - DynamicBrokerReconfigurationTest#testDefaultTopicConfig
    - DynamicBrokerReconfigurationTest#testLogCleanerConfig
    - DynamicBrokerReconfigurationTest#testSocketServerConfigTest
    - DynamicBrokerReconfigurationTest#testThreadPoolResize
    - DynamicBrokerReconfigurationTest#testTransactionVerificationEnable
    - ReplicationQuotasTest
    - SocketServerMemoryPoolTest
    - ServerShutdownTest
    - ConsumerWithLegacyMessageFormatIntegrationTest

- kind: internals
  reason: The test reads JMX metrics.
  failed:
    - ConsumerIntegrationTest#testSingleCoordinatorOwnershipAfterPartitionReassignment
    - PlaintextConsumerTest#testAsyncConsumerQuotaMetricsNotCreatedIfNoQuotasConfigured
    - PlaintextConsumerTest#testClassicConsumerQuotaMetricsNotCreatedIfNoQuotasConfigured
    - SaslScramSslEndToEndAuthorizationTest#testAuthentications
    - ControllerMutationQuotaTest#testQuotaMetric
    - ProduceRequestTest#testCorruptLz4ProduceRequest
  leftOut:
    - MetricsTest
    - MetricsDuringTopicCreationDeletionTest
    - BrokerMetricNamesTest
    - RequestQuotaTest
    - "*ClientIdQuotaTest#testThrottledRequest"

- kind: internals
  reason: The test reads or damages the broker's files.
  failed:
    - EligibleLeaderReplicasIntegrationTest#testElrMemberShouldBeKickOutWhenUncleanShutdown
    - EligibleLeaderReplicasIntegrationTest#testLastKnownLeaderShouldBeElectedIfEmptyElr
  leftOut:
    - LogDirFailureTest
    - LogRecoveryTest
    - LogManagerIntegrationTest

- kind: internals
  reason: The test sends requests that only Kafka's brokers send.
  failed:
    - api.AuthorizerIntegrationTest#testFetchFollowerRequest
    - AddPartitionsToTxnRequestServerTest#shouldReceiveOperationNotAttemptedWhenOtherPartitionHasError 5,6
    - AddPartitionsToTxnRequestServerTest#testOneSuccessOneErrorInBatchedRequest
    - AddPartitionsToTxnRequestServerTest#testVerifyOnly
  leftOut:
    - api.AuthorizerIntegrationTest#*ShareGroupState*
    - AllocateProducerIdsRequestTest
    - BrokerRegistrationRequestTest

- kind: internals
  reason: The test sets internal.segment.bytes. Two of these also read or damage the broker's files.
  failed:
    - PlaintextAdminIntegrationTest#testDeleteRecordsAfterCorruptRecords
    - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestWithRetention
    - TopicCommandTest#testCreateWithInternalConfig
    - PurgeRepartitionTopicIntegrationTest

- kind: internals
  reason: The test creates a topic and then waits for it to be absent, so it passes only if the creation is slow.
  leftOut:
    - ProducerFailureHandlingTest#testCannotSendToInternalTopic

- kind: runner
  reason: The class needs a mock OAuth server or Kafka Connect, which the runner does not install.
  leftOut:
    - ClientOAuthIntegrationTest
    - ConnectPluginPathTest

- kind: wording
  reason: The test compares a message, or searches it for a phrase.
  failed:
    - AddPartitionsTest#testMissingPartitionsInCreate*
    - BootstrapControllersIntegrationTest#testUpdateFeatures
    - PlaintextAdminIntegrationTest#testElectPreferredLeaders
    - PlaintextConsumerAssignorsTest#testRemoteAssignorInvalid
    - ClientQuotasRequestTest#testAlterClientQuotasBadIp
    - ClientQuotasRequestTest#testAlterClientQuotasInvalidEntityCombination
    - ClientQuotasRequestTest#testDescribeClientQuotasInvalidFilterCombination
    - ConfigCommandIntegrationTest#testExitWithNonZeroStatusOnUpdatingUnallowedConfig
  wording:
    - PlaintextAdminIntegrationTest#testConsumerGroupsDeprecatedConsumerGroupState
    - PlaintextAdminIntegrationTest#testCreatePartitions
    - PlaintextAdminIntegrationTest#testDescribeGroups
    - PlaintextAdminIntegrationTest#testInvalidAlterPartitionReassignments
    - PlaintextAdminIntegrationTest#testInvalidIncrementalAlterConfigs
    - PlaintextAdminIntegrationTest#testNullConfigs
    - PlaintextAdminIntegrationTest#testShareGroups
    - PlaintextAdminIntegrationTest#testValidIncrementalAlterConfigs
    - AlterUserScramCredentialsRequestTest#testAlterEmptyUser
    - AlterUserScramCredentialsRequestTest#testAlterTooFewIterations
    - AlterUserScramCredentialsRequestTest#testAlterTooManyIterations
    - AlterUserScramCredentialsRequestTest#testAlterUnknownMechanism
    - ConsumerGroupHeartbeatRequestTest#testEmptyConsumerGroupId
    - ConsumerGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testEmptyConsumerGroupId
    - ConsumerProtocolMigrationTest#testOnlineMigrationWithNonEmptyUserDataInAssignment
    - ConsumerProtocolMigrationTest$WithAssignmentBatchingDisabledTest#testOnlineMigrationWithNonEmptyUserDataInAssignment
    - CreateTopicsRequestTest#testCreateClusterMetadataTopic
    - CreateTopicsRequestTest#testErrorCreateTopicsRequests
    - DescribeUserScramCredentialsRequestTest#testDescribeSameUserTwice
    - DescribeUserScramCredentialsRequestTest#testUnknownUser
    - ProduceRequestTest#testProduceWithInvalidTimestamp
    - DescribeConsumerGroupTest#testDescribeNonExistingGroup
    - ReassignPartitionsCommandTest#testDisallowReplicationFactorChange
    - BootstrapControllersIntegrationTest#testPutBrokersInBootstrapControllersConfig

- kind: client
  reason: The test is about the local stores, queries, metrics or threads of Kafka Streams.
  leftOut:
    - streams.*IQv2*
    - streams.*StoreUpgrade*
    - streams.*Metrics*
    - streams.*Query*
    - ConsistencyVector*
    - PositionRestart*
    - NamedTopology*
    - AdjustStreamThread*
    - StateDirectory*

- kind: runner
  reason: The test generates keys for 50 producers, which takes minutes. It runs without TLS in PlaintextProducerSendTest.
  leftOut:
    - SslProducerSendTest#testCloseWithZeroTimeoutFrom*
