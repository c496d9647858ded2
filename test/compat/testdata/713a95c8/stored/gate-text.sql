CREATE TABLE `redlock_gate` (
  `resource` varchar(512) NOT NULL,
  `exclusive_token` bigint(20) NOT NULL,
  `shared_token` bigint(20) NOT NULL,
  `opened` bigint(20) NOT NULL,
  PRIMARY KEY (`resource`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci;
INSERT INTO redlock_gate VALUES
  ('invoice/42 ü%', 4102444800000001, 0, 1),
  ('report', 10, 20, 1);
